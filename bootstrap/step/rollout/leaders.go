package rollout

import (
	"context"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
)

// successorTimeout is how long new leaders may take after the API server has become ready.
const successorTimeout = 30 * time.Second

// successorConditions returns a condition for each leading controller manager or scheduler that m's changes restart.
// Call it before the restart. A condition releases the Lease of the ended leader, and holds when there is a successor.
//
// The controller manager never releases its Lease itself. The scheduler does so only if its API server still runs.
func (r *Rollout) successorConditions(ctx context.Context, m *fleet.Machine, sink event.Sink) (conditions []wait.Condition) {
	for _, candidate := range m.Candidates() {
		if !install.ChangesPod(m.Changes, candidate.Name) {
			continue
		}
		var identity string
		client, err := fleet.ReadyAPI(ctx, r.Fleet)
		if err == nil {
			identity, err = client.LeaderIdentity(ctx, candidate)
		}
		if err != nil || identity == "" {
			continue // the change may be the repair of this program, and a Lease expires by itself
		}
		conditions = append(conditions, wait.Condition{Name: candidate.Name + " has a leader", Node: m.Node.Name,
			Test: func(ctx context.Context) error {
				client, err := fleet.ReadyAPI(ctx, r.Fleet)
				if err != nil {
					return err
				}
				released, err := client.ReplaceLeader(ctx, candidate, identity)
				if released {
					sink.Emit(event.Event{Kind: event.Changed, Subject: "Lease " + candidate.Name, Message: "released"})
				}
				return err
			}})
	}
	return conditions
}

// waitControlPlane is like [install.WaitControlPlane], and also waits for the result of [Rollout.successorConditions].
// A missing successor is only a warning, because the health gate decides whether m works.
func (r *Rollout) waitControlPlane(ctx context.Context, m *fleet.Machine, successors []wait.Condition, sink event.Sink) error {
	timeout := install.GateTimeout(r.Fleet)
	if err := install.WaitStaticPods(ctx, m, timeout, sink); err != nil { // first, or the old leaders would answer
		return err
	}
	election, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	var missing error
	waiting.Go(func() {
		defer exit.OnPanic()
		missing = wait.Wait(election, sink, successors...)
	})
	if err := install.WaitServing(ctx, m, timeout, sink); err != nil {
		return err
	}
	defer time.AfterFunc(successorTimeout, cancel).Stop()
	waiting.Wait()
	if missing != nil && ctx.Err() == nil {
		sink.Emit(event.Event{Kind: event.Warning, Message: "continuing without a new leader: " + missing.Error()})
	}
	return nil
}
