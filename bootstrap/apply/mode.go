package apply

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/plan"
)

// mode holds all that differs between an apply of a cluster file ([overSSH]) and slipway init ([byHand]).
type mode interface {
	// command returns the name under which a run is recorded, unless it is a rollback.
	command() string
	// recallVersion corrects the Kubernetes version in the state directory.
	recallVersion(ctx context.Context, f *fleet.Fleet, recorded bool) error
	// recall reads the settings and nodes from a running cluster that has no record.
	recall(ctx context.Context, a *Apply) error
	// guardEmpty refuses to create an empty cluster in place of one that has run.
	guardEmpty(f *fleet.Fleet, takingOver bool) error
	// compareMembers returns the changes of etcd's members.
	compareMembers(ctx context.Context, f *fleet.Fleet, entries membership.Entries) (*membership.Changes, error)
	// compareOperators adds to p what other operators have applied, and what p undoes of it.
	compareOperators(a *Apply, p *plan.Plan) error
	// markApplied notes that the cluster runs.
	markApplied(ctx context.Context, f *fleet.Fleet, in *components.Input) error
}
