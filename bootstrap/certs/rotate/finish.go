package rotate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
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

// Finish returns the last phase of a rotation: the machines stop accepting the old keys. It first completes the phase
// before, and fails with [ErrDependents] if something still needs them, unless o.Force is set. If no rotation is
// unfinished, it completes a last phase that was interrupted.
//
// If Secrets cannot be written, o.Force still drops the other old keys, since a thief may need those to refuse the
// writes. The old encryption key then stays, and the run ends with an error.
func Finish(o Options) operation.Operation[*operation.Plan] {
	return operation.New(operation.Rotate, o.planFinish)
}

func (o Options) planFinish(ctx context.Context, f *fleet.Fleet, p *operation.Plan) error {
	o.takePrecedence(f)
	before, err := planPhase(ctx, f, func(keys *pki.Set) error { return guardFinish(keys, f.Cluster) })
	if err != nil {
		return err
	}
	r := before.fleet.Certs.Rotation()
	p.Steps = step.Unlocked(step.New("complete", "machines that lack the newest keys get them", before.run))
	if r.Phase == pki.NotRotating {
		p.Close = operation.OnSuccess(func(context.Context) error { return before.skippedError() })
		return nil
	}
	var notEncrypted error
	p.Risks = plan.DropKeys.Each("This drops the old " + journal.JoinKeys(r.Keys))
	p.Steps = step.Unlocked(slices.Concat(p.Steps,
		step.New("dependents", "Secrets and tokens get the new keys, and nothing may need the old ones", func(ctx context.Context) error {
			err := replaceUses(ctx, before.fleet)
			if o.Force && errors.Is(err, errNotEncrypted) && !r.OnlyEncryption() {
				notEncrypted = err
				return nil
			}
			if err != nil || o.Force {
				return err
			}
			return waitUnused(ctx, before.fleet, o.Wait)
		}),
		step.New("retire", "the machines stop accepting the old keys", func(ctx context.Context) error {
			return retire(ctx, f, before.fleet.Certs, notEncrypted)
		}),
	))
	return nil
}

// retire drops the old keys of issuing. If notEncrypted is set, the old encryption key stays, and the result is an error.
func retire(ctx context.Context, f *fleet.Fleet, issuing *pki.Set, notEncrypted error) error {
	drop := (*pki.Set).FinishRotation
	if notEncrypted != nil {
		drop = (*pki.Set).FinishExceptEncryption
	}
	last, err := planPhase(ctx, f, after(issuing, func(keys *pki.Set) error { return drop(keys, time.Now()) }))
	if err != nil {
		return err
	}
	if err := last.run(ctx); err != nil {
		return err
	}
	if notEncrypted == nil {
		return last.skippedError()
	}
	if err := last.skippedError(); err != nil {
		fleet.Warn(f.Sink, err.Error()+": "+exit.Remedy(err))
	}
	return exit.New(exit.Failed, "the machines that answer have dropped all other old keys, but "+notEncrypted.Error(),
		"slipway certs rotate --finish -f "+f.Cluster.File+" drops that one, or names what refuses Secrets")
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
