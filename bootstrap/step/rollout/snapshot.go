package rollout

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
)

// KeepBeforeMembers keeps what etcd holds before members come or go: what is done to a quorum may go wrong for good. Where the version
// changes, too, its snapshot will do.
func (r *Rollout) KeepBeforeMembers(ctx context.Context) error {
	if !r.ChangesMembers() {
		return nil
	}
	if err := r.KeepSnapshot(ctx); err != nil {
		return err
	}
	return admin.RequireSnapshot(ctx, r.Fleet, admin.BeforeMembers)
}

// KeepSnapshot keeps what etcd holds in the state directory, once per change of version, before anything changes, and what
// the API servers of before know, to tell whether they could read what those to come will have written.
func (r *Rollout) KeepSnapshot(ctx context.Context) error {
	if r.Change == nil || r.Change.Snapshot != "" {
		return nil
	}
	if r.Change.Begun.IsZero() {
		r.Change.Begun = time.Now().UTC().Truncate(time.Second)
	}
	return r.Stage("snapshot", func(sink event.Sink) error {
		client, err := r.AnyAPI(ctx)
		if err != nil {
			return err
		}
		if r.Change.Forms, err = client.Forms(ctx); err != nil {
			return err
		}
		dir := filepath.Join(r.Dir.Path(), "snapshots")
		if err := durable.MkdirAll(dir, 0o700); err != nil {
			return err
		}
		path := filepath.Join(dir, admin.SnapshotName(r.Change.Begun, r.Change.To))
		q, why := admin.ConnectMembers(ctx, r.Fleet, r.ControlPlanes())
		if len(q.HealthyVoters()) == 0 {
			return fmt.Errorf("no member of etcd votes, and nothing was changed: %w", why)
		}
		taken, err := admin.TakeSnapshot(ctx, q.HealthyVoters(), path, sink)
		if err != nil {
			return &admin.SnapshotError{Dir: dir, Err: err, Skip: ""}
		}
		sink.Emit(event.Event{Kind: event.Changed, Node: taken.Member, Subject: "snapshot", Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
		r.Change.Snapshot, r.Snapshot = path, path
		return r.Dir.Put(journal.VersionChangeFile, r.Change)
	})
}
