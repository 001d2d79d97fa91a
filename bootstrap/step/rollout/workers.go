package rollout

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/internal/base/event"
)

// rollBatch changes one batch of workers in parallel. first says that no batch came before it in this run.
func (r *Rollout) rollBatch(ctx context.Context, batch []*fleet.Machine, first bool) error {
	// An interrupted run may have left other nodes cordoned. The pods of this batch need them, and so do their own.
	if first && (r.Change != nil || len(r.Nodes.Unfinished) > 0 || slices.ContainsFunc(batch, r.drains)) {
		if err := fleet.Overrule(ctx, r.Fleet, r.uncordonExcept(ctx, fleet.Names(batch)...)); err != nil {
			return err
		}
	}
	if first && r.IsRollback() { // its workers come before its objects
		if err := r.cordonSkipped(ctx); err != nil {
			return err
		}
	}
	registered, err := fleet.ListNodeNames(ctx, r.Fleet)
	if err != nil {
		return err
	}
	fleet.SkipDisconnected(r.Fleet)
	if batch = slices.DeleteFunc(slices.Clone(batch), (*fleet.Machine).Skipped); len(batch) == 0 {
		return nil
	}
	gate, err := workload.NewGate(ctx, r.Fleet, fleet.Names(batch)...)
	if gate, err = r.overruleGate(ctx, gate, err); err != nil {
		return err
	}
	return r.withWorkloadGate(ctx, gate, func(ctx context.Context) error {
		// A worker that dies of its change is not skipped, or the next batch would get that change, too.
		return r.Fleet.RunParallelStageStrict(workersStep, batch, func(m *fleet.Machine, sink event.Sink) error {
			if !registered[m.Node.Name] { // it has no Node to drain or to check
				return m.Agent.Converge(ctx, m.State, sink)
			}
			return r.Roll(ctx, m, sink)
		})
	})
}
