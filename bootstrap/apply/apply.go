// Package apply has the verbs that work from the cluster's file: plan, apply, rollback and destroy.
package apply

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Run carries out p, which this Run's Plan gave, and waits until the cluster is whole. It may be
// interrupted at any moment: planning and applying again finishes.
// The error is [record.ErrChanged] if p is out of date by the time Run has the lock. Plan again with a new Apply then.
func (r *Apply) Run(ctx context.Context, p *plan.Plan) (err error) {
	if err := cmp.Or(r.GuardReverts(p), guardUnsavedKeys(r.Fleet)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fleet.KeepTimings(r.Fleet)) }()
	for _, text := range p.Warnings { // whoever only plans shows the plan, with its warnings
		r.Sink.Emit(event.Event{Kind: event.Warning, Message: text})
	}
	left := slices.ContainsFunc(r.Machines, func(m *fleet.Machine) bool { return m.Facts.Operation != nil }) // to be forgotten
	h := r.history
	if p.Empty() && !r.TakingOver && r.Change == nil && !left && len(r.Forget) == 0 {
		if len(h.reverts) > 0 { // an old file that makes no difference must not become the recorded one
			return install.WaitReady(ctx, r.Fleet, "")
		}
		if h.log.Matches(h.inputs) && install.Settled(ctx, r.Fleet) == nil {
			return r.confirm(ctx)
		}
	}
	return lock.Alone(ctx, r.Fleet, node.ApplyVerb, func(ctx context.Context) error { return r.endRecord(ctx, r.carryOut(ctx)) })
}

// confirm ends an apply that has nothing to do. It takes no lock, and waits for nothing.
func (r *Apply) confirm(ctx context.Context) error {
	if err := r.remember(ctx); err != nil {
		return err
	}
	if err := r.history.log.Acknowledge(); err != nil {
		return err
	}
	return r.markApplied(ctx)
}
