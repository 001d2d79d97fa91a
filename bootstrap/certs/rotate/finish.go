package rotate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// tokenReload is how long a pod may keep using a token after the kubelet has replaced the file. client-go reads it once a
// minute.
const tokenReload = 70 * time.Second

// tokenLifetime is how long after the switch of keys kubelets have replaced the usual tokens by themselves.
const tokenLifetime = 2 * time.Hour

// ErrDependents matches the error of a [Finish] that found something which needs the old keys.
var ErrDependents = errors.New("the old keys are still needed, so they stay valid")

// Finish runs the last phase of a rotation: the machines stop accepting the old keys. It first completes the phase
// before, and returns [ErrDependents] if something still needs them, unless o.Force is set. If no rotation is unfinished,
// it completes a last phase that was interrupted. f needs no connections, and gets none.
//
// If Secrets cannot be written, o.Force still drops the other old keys, since a thief may need those to refuse the
// writes. The old encryption key then stays, and Finish returns an error.
func Finish(ctx context.Context, f *fleet.Fleet, o Options) error {
	f = o.fork(f)
	var issuing *pki.Set
	var notEncrypted error
	err := withApply(ctx, f, rotateCommand, func(keys *pki.Set) error { return guardFinish(keys, f.Cluster) },
		func(f *fleet.Fleet, a *apply.Apply, p *plan.Plan) error {
			if err := a.Run(ctx, p); err != nil {
				return err
			}
			if f.Certs.Rotation().Phase == pki.NotRotating {
				return skippedError(a)
			}
			issuing = f.Certs
			err := replaceUses(ctx, f)
			if o.Force && errors.Is(err, errNotEncrypted) && !f.Certs.Rotation().OnlyEncryption() {
				notEncrypted = err
				return nil
			}
			if err != nil || o.Force {
				return err
			}
			return waitUnused(ctx, f, o.Wait)
		})
	if err != nil || issuing == nil {
		return err
	}
	retire := (*pki.Set).FinishRotation
	if notEncrypted != nil {
		retire = (*pki.Set).FinishExceptEncryption
	}
	return withApply(ctx, f, rotateCommand, after(issuing, func(keys *pki.Set) error { return retire(keys, time.Now()) }),
		func(f *fleet.Fleet, a *apply.Apply, p *plan.Plan) error {
			if err := a.Run(ctx, p); err != nil {
				return err
			}
			if notEncrypted == nil {
				return skippedError(a)
			}
			if err := skippedError(a); err != nil {
				fleet.Warn(f.Sink, err.Error()+": "+exit.Remedy(err))
			}
			return exit.New(exit.Failed, "the machines that answer have dropped all other old keys, but "+notEncrypted.Error(),
				"slipway certs rotate --finish -f "+f.Cluster.File+" drops that one, or names what refuses Secrets")
		})
}

// skippedError returns an error with the code [exit.Skipped] if a has skipped machines.
func skippedError(a *apply.Apply) error {
	if err := a.Incomplete(); err != nil {
		return exit.Wrap(err).WithRemedy("all other machines have the keys. Run slipway apply when these answer")
	}
	return nil
}

// guardFinish returns an error unless the last phase of a rotation is the next, or may have been interrupted.
func guardFinish(keys *pki.Set, c *config.Cluster) error {
	remedy := "run slipway certs rotate -f " + c.File + " first"
	switch phase := keys.Rotation().Phase; {
	case phase == pki.Trusting:
		return exit.New(exit.Input, "the new keys are not in use yet, so nothing was changed", remedy)
	case phase == pki.NotRotating && len(keys.Retired()) == 0:
		return exit.New(exit.Input, "there is no rotation to finish", remedy)
	}
	return nil
}

// waitUnused returns [ErrDependents] if something needs the old keys: at once, or if patient is set, at the end of the
// fleet's timeout. It then gives pods the time to read their new tokens.
func waitUnused(ctx context.Context, f *fleet.Fleet, patient bool) error {
	check := func(ctx context.Context) error {
		found, err := findDependents(ctx, f)
		return cmp.Or(err, found.Err())
	}
	return f.RunStage("dependents", func(sink event.Sink) error {
		err := check(ctx)
		if patient && err != nil {
			within, cancel := f.WithTimeout(ctx)
			defer cancel()
			err = wait.Wait(within, sink, wait.Condition{Name: "nothing needs the old keys", Test: check})
		}
		r := f.Certs.Rotation()
		if err != nil || !slices.Contains(r.Keys, pki.KeyServiceAccount) || time.Since(r.Since) > tokenLifetime {
			return err
		}
		sink.Emit(event.Event{Kind: event.Waiting, Subject: "tokens", Message: "pods get " + tokenReload.String() + " to read their new tokens"})
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(tokenReload):
			return nil
		}
	})
}
