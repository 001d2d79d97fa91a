package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
)

// RecoverSpace makes an etcd that has exceeded its quota accept writes again. It takes a snapshot unless noSnapshot is
// set, compacts the history, defragments the members one by one, clears the alarms and tries a write. It returns the
// result for each member, and the path of the snapshot or "". If it is interrupted, it can be run again. See
// https://etcd.io/docs/v3.6/op-guide/maintenance/#space-quota.
func RecoverSpace(
	ctx context.Context, f *fleet.Fleet, noSnapshot bool,
) (done []status.DefragResult, snapshot string, err error) {
	q, err := openQuorum(ctx, f, "recover space")
	if err != nil {
		return nil, "", err
	}
	// Check first: defragmentation needs this, and compaction cannot be undone.
	if err := q.checkAllHealthy(); err != nil {
		return nil, "", err
	}
	if !noSnapshot {
		if snapshot, err = SnapshotBeforeChangeFrom(ctx, f, q, beforeSpace, noSnapshotHint); err != nil {
			return nil, "", err
		}
	}
	err = lock.WithCluster(ctx, f, "etcd alarm recover", func(ctx context.Context) (err error) {
		done, err = reclaimSpace(ctx, f, q)
		return err
	})
	if err == nil && snapshot != "" {
		PruneSnapshots(f, beforeSpace)
	}
	return done, snapshot, err
}

// reclaimSpace compacts and defragments etcd, clears its alarms, and waits until it accepts a write.
func reclaimSpace(ctx context.Context, f *fleet.Fleet, q *Members) ([]status.DefragResult, error) {
	err := f.RunStage("compact", func(sink event.Sink) error { return q.compact(ctx, sink) })
	if err != nil {
		return nil, err
	}
	done, _, err := defragmentAll(ctx, f, q, DefragmentOptions{All: true, NoSnapshot: true})
	if err != nil {
		return done, err
	}
	if err := q.checkBelowQuota(ctx); err != nil {
		return done, err
	}
	if err := f.RunStage("disarm", func(sink event.Sink) error { return q.disarm(ctx, sink) }); err != nil {
		return done, err
	}
	return done, f.RunStage("write", func(sink event.Sink) error {
		within, cancel := f.WithTimeout(ctx)
		defer cancel()
		return wait.Wait(within, sink,
			wait.Condition{Name: "etcd takes a write", Test: q.HealthyVoters()[0].Conn.CheckWritable})
	})
}

// compact deletes all but the newest revision of each key. Clients of the API servers that watch from an older revision
// start again, as after every regular compaction.
func (q *Members) compact(ctx context.Context, sink event.Sink) error {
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
func (q *Members) checkBelowQuota(ctx context.Context) error {
	var full []error
	for _, e := range q.HealthyVoters() {
		seen, err := e.Conn.Status(ctx)
		if err != nil {
			return err
		}
		if seen.Quota > 0 && seen.DBSize >= seen.Quota {
			full = append(full,
				fullError(e.name(),
					fmt.Sprintf("its database is of %d MiB, all of it in use, and its quota %d MiB", seen.DBSize>>20,
						seen.Quota>>20)))
		}
	}
	return errors.Join(full...)
}
