package rollout

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// SnapshotStep returns the step that saves etcd's data in the state directory, if a change of version has no snapshot
// yet, if members come or go, or if etcd changes on its own. One snapshot serves all. The rehearsal on that data follows, and an
// upgrade counts as begun only after it.
func (r *Rollout) SnapshotStep(membersChange bool) []plan.Step {
	const does = "taken first: etcd's data, to the state directory"
	var path string
	begin := func() error { return nil }
	take := func(ctx context.Context) (err error) {
		path, err = snapshots.Require(ctx, r.Via, snapshots.BeforeMembers)
		return err
	}
	switch {
	case r.Change != nil && r.Change.Snapshot == "":
		begin, take = r.SaveChange, func(ctx context.Context) error {
			err := r.snapshotVersion(ctx)
			path = r.Change.Snapshot
			return err
		}
	case !membersChange && (r.Etcd == nil || r.Change != nil && !r.IsRollback()):
		return nil
	}
	if r.Rehearsal != nil && r.Rehearsal.ReadsData {
		return slices.Concat(step.New("snapshot", does, take), r.rehearsalStep(&path, begin))
	}
	return step.New("snapshot", does, func(ctx context.Context) error {
		if err := take(ctx); err != nil {
			return err
		}
		return begin()
	})
}

// snapshotVersion takes the snapshot before a change of version, and notes in r.Change which kinds the old API servers can
// read. A rollback needs those. API servers report how they store each kind, so no object in etcd has to be read.
func (r *Rollout) snapshotVersion(ctx context.Context) error {
	if r.Change.Begun.IsZero() {
		r.Change.Begun = time.Now().UTC().Truncate(time.Second)
	}
	return r.Via.RunStage("snapshot", func(sink event.Sink) (err error) {
		if r.Change.Forms, err = r.Via.API().StorageFormats(ctx); err != nil {
			return err
		}
		path, err := snapshots.NewPath(r.Via, r.Change.Begun, r.Change.To)
		if err != nil {
			return err
		}
		q, why := quorum.Connect(ctx, r.Via, r.Via.ControlPlanes())
		if len(q.HealthyVoters()) == 0 {
			return fmt.Errorf("no member of etcd votes, and nothing was changed: %w", why)
		}
		taken, err := snapshots.Take(ctx, r.Via, q.HealthyVoters(), path, sink)
		if err != nil {
			return &snapshots.Error{Dir: filepath.Dir(path), Err: err, Skip: ""}
		}
		sink.Emit(event.Event{Kind: event.Changed, Node: taken.Member, Subject: "snapshot",
			Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
		r.Change.Snapshot = path
		return nil
	})
}

// checkRollback refuses a rollback if the API servers of the previous version could not read what is stored by now.
func (r *Rollout) checkRollback(ctx context.Context) error {
	return r.Via.RunStage("guards", func(event.Sink) error {
		var found []error
		answered := false
		for _, m := range r.Via.ControlPlanes() {
			client, err := m.API()
			if err != nil {
				return err
			}
			if client.CheckReady(ctx) != nil {
				continue // another API server can report what this one has stored
			}
			answered = true
			unknown, err := client.ResourcesUnreadableBy(ctx, r.Change.Forms)
			if err != nil {
				return exit.OnNode(m.Node.Name, err)
			}
			for _, kind := range unknown {
				found = append(found, exit.Unfit(m.Node.Name,
					fmt.Sprintf("its API server stores %s, which Kubernetes %s cannot read", kind, r.Change.From),
					"the cluster cannot go back with its data; what it held before is in "+r.Change.Snapshot))
			}
		}
		if !answered {
			return checkEtcdServes(ctx, r)
		}
		return errors.Join(found...)
	})
}

// checkEtcdServes refuses to begin a rollback while neither the API nor etcd serves, as after another operator's
// interrupted restore: the stored data cannot be checked. It allows the rollback of an interrupted change of version,
// which may be the cause.
func checkEtcdServes(ctx context.Context, r *Rollout) error {
	begun := r.Via.Dir.State().VersionChange()
	if begun.Back || begun.Unfinished() && !r.Via.BreakLock {
		return nil
	}
	var silent []error
	for _, m := range r.Via.ControlPlanes() {
		err := m.CheckEtcdHealthy(ctx)
		if err == nil {
			return nil
		}
		silent = append(silent, exit.OnNode(m.Node.Name, err))
	}
	return exit.Unfit("", fmt.Sprintf("etcd does not serve, so nothing tells whether Kubernetes %s can read what "+
		"is stored: %v", r.Change.From, errors.Join(silent...)),
		"bring the cluster back with the version that it has, as `slipway status` says, and then roll back")
}

// BeginRollback saves in the state directory that a rollback has begun. It does nothing for other rollouts.
func (r *Rollout) BeginRollback() error {
	if !r.IsRollback() {
		return nil
	}
	return r.SaveChange()
}

// SaveChange saves r.Change in the state directory.
func (r *Rollout) SaveChange() error {
	return r.Via.Dir.Update(func(s *statedir.State) { s.SetVersionChange(*r.Change) })
}

// SaveFinished saves in the state directory that change is finished, and that the declared version is applied.
func SaveFinished(via *reach.Reach, change statedir.VersionChange) error {
	change.Finished = time.Now().UTC().Truncate(time.Second)
	return via.Dir.Update(func(s *statedir.State) {
		s.Applied = statedir.AppliedFrom(via.Cluster)
		s.SetVersionChange(change)
	})
}
