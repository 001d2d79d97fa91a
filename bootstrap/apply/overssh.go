package apply

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/plan"
)

// overSSH is the [mode] of plan, apply and rollback. The cluster file declares the nodes, and other operators may have
// applied a newer one.
type overSSH struct{}

func (overSSH) command() string { return "apply" }

func (overSSH) recallVersion(ctx context.Context, f *fleet.Fleet, recorded bool) error {
	return recallVersion(ctx, f, recorded)
}

func (overSSH) recall(ctx context.Context, a *Apply) error { return a.recall(ctx) }

func (overSSH) guardEmpty(f *fleet.Fleet, takingOver bool) error { return guardEmpty(f, takingOver) }

func (overSSH) compareMembers(ctx context.Context, f *fleet.Fleet, e membership.Entries) (*membership.Changes, error) {
	return membership.Compare(ctx, f, e)
}

func (overSSH) compareOperators(a *Apply, p *plan.Plan) error { return a.compareOperators(p) }

// markApplied notes in the state directory that the cluster runs. If machines may join by themselves, it also updates
// the declaration that they read.
func (overSSH) markApplied(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	if err := f.Dir.Put(journal.ServedFile, time.Now().UTC().Truncate(time.Second)); err != nil {
		return err
	}
	return declaration.Update(ctx, f, in)
}
