package admin

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
)

// Promote waits until the learner with that name or ID has caught up, and makes it a voting member. It holds the
// cluster's lock, and needs a quorum. If it is interrupted, it can be run again.
func Promote(ctx context.Context, f *fleet.Fleet, nameOrID string) (*status.MembershipChange, error) {
	q, err := open(ctx, f)
	if err != nil {
		return nil, err
	}
	e, err := q.find(nameOrID)
	if err != nil {
		return nil, err
	}
	if !e.Learner {
		return nil, exit.Errorf(exit.Input, "%s: it votes already", e.name())
	}
	if err := q.requireQuorum("promote " + e.name()); err != nil {
		return nil, err
	}
	if !e.healthy() {
		return nil, unhealthyError(e.name(), e.err)
	}
	before := q.majority()
	out := &status.MembershipChange{Member: e.name(), ID: fmt.Sprintf("%x", e.ID), Before: before,
		After: status.NewMajority(before.Voters+1, before.Voting+1)}
	return out, lock.WithCluster(ctx, f, "etcd promote", func(ctx context.Context) error {
		if err := record.Amend(ctx, f, nil, "etcd promote", record.Amendment{}); err != nil {
			fleet.Warn(f.Sink, err.Error()) // the record is no reason to leave a learner without its vote
		}
		return f.RunStage("vote", func(sink event.Sink) error {
			within, cancel := f.WithTimeout(ctx)
			defer cancel()
			by := q.HealthyVoters()
			return wait.Wait(within, sink,
				wait.Condition{Name: "the learner has caught up and votes", Node: e.name(),
					Test: func(ctx context.Context) error {
						return by[len(by)-1].Conn.Promote(ctx, e.ID) // the leader, which knows how far the learner is
					}})
		})
	})
}
