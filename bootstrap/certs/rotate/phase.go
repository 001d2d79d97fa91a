package rotate

import (
	"bytes"
	"context"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// The names under which phases are recorded in the cluster.
const (
	rotateCommand = "certs rotate"
	extendCommand = "certs extend"
)

// withApply plans an apply whose keys change has changed, and calls do with it. The apply has a fleet of its own, because
// what a fleet knows of its machines is out of date after one run. change may be nil.
func withApply(
	ctx context.Context, f *fleet.Fleet, command string, change func(*pki.Set) error,
	do func(*fleet.Fleet, *apply.Apply, *plan.Plan) error,
) error {
	f = f.Fork(f.Sink)
	defer f.Disconnect()
	a := apply.New(f, apply.Options{Keys: &apply.KeyChange{Command: command, Change: change}, SkipUnreachable: true})
	p, err := a.Plan(ctx)
	if err != nil {
		return err
	}
	if err := a.GuardReverts(p); err != nil { // only apply can overrule
		return exit.New(exit.Input, err.Error(), "update the cluster file, for example with git pull, or apply it first")
	}
	return do(f, a, p)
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
