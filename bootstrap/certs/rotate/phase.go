package rotate

import (
	"bytes"
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/pki"
)

// phase is one apply of a rotation. It has a fleet of its own, because what a fleet knows of its
// machines is out of date after one run.
type phase struct {
	*apply.Plan
	fleet *fleet.Fleet
}

// planPhase plans an apply of the keys as change leaves them. The phase is disconnected with f.
func planPhase(ctx context.Context, f *fleet.Fleet, change func(*pki.Set) error) (phase, error) {
	own := f.Fork(f.Sink)
	f.OnClose(func() error { own.Disconnect(); return nil })
	p, err := apply.Operation(keyOptions(operation.Rotate, change)).Prepare(ctx, own)
	return phase{p, own}, explainReverts(err)
}

func keyOptions(kind operation.Kind, change func(*pki.Set) error) apply.Options {
	return apply.Options{Keys: &apply.KeyChange{Kind: kind, Change: change}, SkipUnreachable: true}
}

// explainReverts replaces the remedy of an [*apply.RevertError], because only apply can overrule.
func explainReverts(err error) error {
	if reverts, is := errors.AsType[*apply.RevertError](err); is {
		return exit.New(exit.Input, reverts.Error(), "update the cluster file, for example with git pull, or apply it first")
	}
	return err
}

// run runs the phase. The consent to the rotation covers it, because a phase refuses to change more than the keys.
func (p phase) run(ctx context.Context) error { return p.Run(ctx, operation.Consent{Yes: true}) }

// skippedError returns an error with the code [exit.Skipped] if the phase has skipped machines.
func (p phase) skippedError() error {
	if err := p.Incomplete(); err != nil {
		return exit.Wrap(err).WithRemedy("all other machines have the keys. Run slipway apply when these answer")
	}
	return nil
}

// after returns a change that calls change only if the cluster still has the keys of complete, which all machines have
// got. Otherwise another operator has gone on, and it is not known how far.
func after(complete *pki.Set, change func(*pki.Set) error) func(*pki.Set) error {
	return func(keys *pki.Set) error {
		if !bytes.Equal(keys.Keyring(), complete.Keyring()) {
			return exit.New(exit.Failed, "another command has changed the keys meanwhile", "run the command again")
		}
		return change(keys)
	}
}
