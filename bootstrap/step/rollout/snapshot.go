package rollout

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
)

// SnapshotStep returns the step that saves etcd's data in the state directory, if a change of version has no snapshot
// yet or if members come or go. One snapshot serves both.
func (r *Rollout) SnapshotStep(membersChange bool) []plan.Step {
	const does = "taken first: etcd's data, to the state directory"
	if r.Change != nil && r.Change.Snapshot == "" {
		return step.New("snapshot", does, r.snapshotVersion)
	}
	return step.If(membersChange, step.New("snapshot", does, func(ctx context.Context) error {
		_, err := snapshots.Require(ctx, r.Fleet, snapshots.BeforeMembers)
		return err
	}))
}

// snapshotVersion begins a change of version: it takes the snapshot, and notes which kinds the old API servers can
// read. A rollback needs those.
func (r *Rollout) snapshotVersion(ctx context.Context) error {
	if r.Change.Begun.IsZero() {
		r.Change.Begun = time.Now().UTC().Truncate(time.Second)
	}
	return r.Fleet.RunStage("snapshot", func(sink event.Sink) error {
		client, err := r.Fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		if r.Change.Forms, err = client.StorageFormats(ctx); err != nil {
			return err
		}
		path, err := snapshots.NewPath(r.Fleet, r.Change.Begun, r.Change.To)
		if err != nil {
			return err
		}
		q, why := quorum.Connect(ctx, r.Fleet, r.Fleet.ControlPlanes())
		if len(q.HealthyVoters()) == 0 {
			return fmt.Errorf("no member of etcd votes, and nothing was changed: %w", why)
		}
		taken, err := snapshots.Take(ctx, q.HealthyVoters(), path, sink)
		if err != nil {
			return &snapshots.Error{Dir: filepath.Dir(path), Err: err, Skip: ""}
		}
		sink.Emit(event.Event{Kind: event.Changed, Node: taken.Member, Subject: "snapshot",
			Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
		r.Change.Snapshot = path
		return r.Fleet.Dir.Put(journal.VersionChangeFile, r.Change)
	})
}
