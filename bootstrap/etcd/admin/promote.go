package admin

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
)

// MembershipPlan is the plan of [Promote] and [Remove].
type MembershipPlan = operation.Result[status.MembershipChange]

// Promote returns the operation that waits until the learner with that name or ID has caught up, and makes it a voting
// member. It needs a quorum.
func Promote(nameOrID string) operation.Operation[*MembershipPlan] {
	return operation.Returning(operation.Promote, func(ctx context.Context, f *fleet.Fleet, p *MembershipPlan) error {
		q, err := quorum.Open(ctx, f)
		if err != nil {
			return err
		}
		return planPromotion(f, q, nameOrID, p)
	})
}

func planPromotion(f *fleet.Fleet, q *quorum.Members, nameOrID string, p *MembershipPlan) error {
	e, err := q.Find(nameOrID)
	if err != nil {
		return err
	}
	if !e.Learner {
		return exit.Errorf(exit.Input, "%s: it votes already", e.NodeName())
	}
	if err := q.RequireQuorum("promote " + e.NodeName()); err != nil {
		return err
	}
	if !e.Healthy() {
		return unhealthyError(e.NodeName(), e.Err)
	}
	before := q.Majority()
	p.Value = status.MembershipChange{Member: e.NodeName(), ID: fmt.Sprintf("%x", e.ID), Before: before,
		After: status.NewMajority(before.Voters+1, before.Voting+1)}
	p.Steps = step.Stage(f, "vote", "its member gets a vote when it has caught up", func(ctx context.Context, sink event.Sink) error {
		if err := record.Amend(ctx, f, nil, "etcd promote", record.Amendment{}); err != nil {
			fleet.Warn(f.Sink, err.Error()) // the record is no reason to leave a learner without its vote
		}
		within, cancel := f.WithTimeout(ctx)
		defer cancel()
		voters := q.HealthyVoters()
		leader := voters[len(voters)-1] // it knows how far the learner is
		return wait.Wait(within, sink, wait.Condition{Name: "the learner has caught up and votes", Node: e.NodeName(),
			Test: func(ctx context.Context) error { return leader.Conn.Promote(ctx, e.ID) }})
	}, e.NodeName())
	return nil
}
