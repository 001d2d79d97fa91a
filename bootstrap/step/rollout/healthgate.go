package rollout

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
)

// newGate returns the gate that m must pass after its change. A gate usually excuses what is broken before the change.
// It does not if an interrupted upgrade has restarted everything on m already: the new version may be the cause.
// A rollback and other changes keep the excuse, because they may be the repair of a broken cluster.
func newGate(ctx context.Context, r *Rollout, m *fleet.Machine, sink event.Sink) (*install.HealthGate, error) {
	if r.Change != nil && !r.IsRollback() && node.IsUnfinished(m.Changes) && !install.RestartsWorkloads(m.Changes) {
		return install.NewStrictHealthGate(r.Fleet, m), nil
	}
	return install.NewHealthGate(ctx, r.Fleet, m, sink)
}

// pass waits until m has passed its gate.
func (r *Rollout) pass(ctx context.Context, gate *install.HealthGate, m *fleet.Machine, sink event.Sink) error {
	err := gate.Pass(ctx, install.GateTimeout(r.Fleet), r.Change == nil && install.RestartsKubelet(m.Changes), sink)
	return fleet.Overrule(ctx, r.Fleet, err)
}
