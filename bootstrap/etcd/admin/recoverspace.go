package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/plan"
)

// RecoverSpace returns the operation that makes an etcd which has exceeded its quota accept writes again. See
// https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota.
func RecoverSpace(noSnapshot bool) operation.Operation[*operation.Result[Freed]] {
	return operation.Returning(operation.RecoverSpace, func(ctx context.Context, f *fleet.Fleet, p *operation.Result[Freed]) error {
		q, err := quorum.OpenQuorum(ctx, f, "recover space")
		if err != nil {
			return err
		}
		// Check first: defragmentation needs this, and compaction cannot be undone.
		if err := checkAllHealthy(q); err != nil {
			return err
		}
		if !noSnapshot {
			addSnapshot(&p.Plan, f, q, snapshots.BeforeSpace, &p.Value.Snapshot)
		}
		p.Steps = append(p.Steps, reclaimSteps(f, q, &p.Value)...)
		return nil
	})
}

func reclaimSteps(f *fleet.Fleet, q *quorum.Members, freed *Freed) []plan.Step {
	return slices.Concat(
		step.Stage(f, "compact", "all but the newest revision of each key is deleted", func(ctx context.Context, sink event.Sink) error { return compact(ctx, q, sink) }),
		DefragmentOptions{All: true}.steps(f, q, freed),
		step.Stage(f, "disarm", "the alarms are cleared, if the data fits", func(ctx context.Context, sink event.Sink) error {
			if err := checkBelowQuota(ctx, q); err != nil {
				return err
			}
			return disarm(ctx, q, sink)
		}),
		step.Stage(f, "write", "a write is tried", func(ctx context.Context, sink event.Sink) error {
			within, cancel := f.WithTimeout(ctx)
			defer cancel()
			return wait.Wait(within, sink, wait.Condition{Name: "etcd takes a write", Test: q.HealthyVoters()[0].Conn.CheckWritable})
		}),
	)
}

// compact deletes all but the newest revision of each key. Clients of the API servers that watch from an older revision
// start again, as after every regular compaction.
func compact(ctx context.Context, q *quorum.Members, sink event.Sink) error {
	client := q.HealthyVoters()[0].Conn
	seen, err := client.Status(ctx)
	if err != nil {
		return err
	}
	if err := client.Compact(ctx, seen.Revision); err != nil {
		return err
	}
	sink.Emit(event.Event{Kind: event.Changed, Subject: "history",
		Message: fmt.Sprintf("forgotten before revision %d", seen.Revision)})
	return nil
}

// fullError returns the error about a member whose database fills its quota even after defragmentation.
func fullError(name, what string) error {
	return exit.New(exit.Failed, name+": "+what,
		"raise the quota (etcd { quota_gib = … } in the cluster's file, then slipway apply), "+
			"or delete objects through the API once alarms are disarmed: deleting takes no room").WithNode(name)
}

// checkBelowQuota returns an error for each member that is still full: its alarm would be raised again at the next
// write.
func checkBelowQuota(ctx context.Context, q *quorum.Members) error {
	var full []error
	for _, e := range q.HealthyVoters() {
		seen, err := e.Conn.Status(ctx)
		if err != nil {
			return err
		}
		if seen.Quota > 0 && seen.DBSize >= seen.Quota {
			full = append(full,
				fullError(e.NodeName(),
					fmt.Sprintf("its database is of %d MiB, all of it in use, and its quota %d MiB", seen.DBSize>>20,
						seen.Quota>>20)))
		}
	}
	return errors.Join(full...)
}
