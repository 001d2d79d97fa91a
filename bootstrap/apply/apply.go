// Package apply has the verbs that work from the cluster's file: plan, apply, rollback and destroy.
package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/install"
	"github.com/slipway/slipway/bootstrap/lock"
	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/plan"
)

// Run carries out p, which this Run's Plan gave, and waits until the cluster is whole. It may be
// interrupted at any moment: planning and applying again finishes.
func (r *Apply) Run(ctx context.Context, p *plan.Plan) (err error) {
	defer func() { err = errors.Join(err, fleet.KeepTimings(r.Fleet)) }()
	for _, text := range p.Warnings { // whoever only plans shows the plan, with its warnings
		r.Sink.Emit(event.Event{Kind: event.Warning, Message: text})
	}
	left := slices.ContainsFunc(r.Machines, func(m *fleet.Machine) bool { return m.Facts.Operation != nil }) // to be forgotten
	if p.Empty() && !r.TakingOver && r.Change == nil && !left && install.Settled(ctx, r.Fleet) == nil {
		if err := r.removal.Remember(r.Applied()); err != nil {
			return err
		}
		return r.markApplied(ctx) // nothing to do, and all is well: do not wait for anything
	}
	return lock.Alone(ctx, r.Fleet, "apply", r.carryOut)
}
