// Package snapshots takes verified snapshots of etcd, on demand and before risky changes, and prunes the automatic ones.
package snapshots

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
)

// Options says where [Save] writes its file.
type Options struct {
	Path  string // "" for a file in the state directory that is named after the time
	Force bool   // overwrite an existing file
}

// snapshotTries is how often a snapshot is taken if the member is compacted before its data can be compared.
const snapshotTries = 3

// Save writes a snapshot of etcd to a file of mode 0600, which appears only when it is complete. It asks a healthy
// follower first, since the leader has more to do. Without quorum it reads the files of the member with the latest
// data. The file's checksum is verified, and its data is compared with the member's by hash.
func Save(ctx context.Context, f *fleet.Fleet, opts Options) (*status.Snapshot, error) {
	began := time.Now()
	q, err := quorum.Open(ctx, f)
	if err != nil {
		return nil, err
	}
	path, err := fleet.PrepareOutputPath(f, opts.Path, snapshotsDir, manualSnapshotName(began), opts.Force)
	if err != nil {
		return nil, err
	}
	var taken *status.Snapshot
	err = f.RunStage("snapshot", func(sink event.Sink) error {
		if q.HasQuorum() {
			taken, err = Take(ctx, q.HealthyVoters(), path, sink)
			return err
		}
		fleet.Warn(sink, "etcd has no quorum: what only members that do not answer had written is not in the snapshot")
		taken, err = snapshotLatest(ctx, f, q, path, sink)
		return err
	})
	if err != nil {
		return nil, err
	}
	taken.Quorum, taken.Seconds = q.HasQuorum(), time.Since(began).Seconds()
	return taken, nil
}

// Take writes a verified snapshot of etcd to path. It tries the members in their order until one succeeds, and
// otherwise returns the errors of all.
func Take(ctx context.Context, from []*quorum.Member, path string, sink event.Sink) (*status.Snapshot, error) {
	var reasons []error
	for _, e := range from {
		taken, err := snapshotOf(ctx, e, path, sink)
		if err == nil {
			return taken, nil
		}
		if ctx.Err() != nil {
			return nil, err
		}
		reasons = append(reasons, fleet.NodeError(e.NodeName(), err))
	}
	return nil, errors.Join(reasons...)
}

// snapshotOf takes one from this member and compares its data. If the member was compacted meanwhile, they cannot be
// compared, and the snapshot is taken again.
func snapshotOf(ctx context.Context, e *quorum.Member, path string, sink event.Sink) (*status.Snapshot, error) {
	out := &status.Snapshot{Path: path, Member: e.NodeName()}
	for try := 1; ; try++ {
		var stale error
		var reported time.Time
		progress := func(bytes int64) {
			if time.Since(reported) > 200*time.Millisecond {
				reported = time.Now()
				sink.Emit(event.Event{Kind: event.Progress, Node: e.NodeName(), Subject: "snapshot", Done: bytes,
					Total: max(bytes, e.Seen.DBSize)})
			}
		}
		size, err := e.Conn.SnapshotChecked(ctx, path, progress, func(draft string) error {
			found, err := etcd.HashFile(draft)
			if err != nil {
				return err
			}
			out.Revision, out.Compacted, out.Hash = found.Revision, found.Compacted, found.String()
			out.Compared, stale, err = compareSnapshotOf(ctx, e, found)
			if stale != nil && try < snapshotTries {
				return stale
			}
			return err
		})
		if err != nil && stale != nil && errors.Is(err, stale) {
			sink.Emit(event.Event{Kind: event.Waiting, Node: e.NodeName(), Subject: "snapshot",
				Message: "taken again: " + stale.Error()})
			continue
		}
		if err != nil {
			return nil, err
		}
		if stale != nil {
			sink.Emit(event.Event{Kind: event.Warning, Node: e.NodeName(),
				Message: "the snapshot is whole by its sum; its data could not be compared with the member's: " +
					stale.Error()})
		}
		out.Bytes = size
		return out, nil
	}
}

// compareSnapshotOf compares a snapshot's data with the member's at the same revision. stale says why that is impossible:
// the member was compacted since.
func compareSnapshotOf(ctx context.Context, e *quorum.Member, found etcd.Hash) (compared bool, stale, err error) {
	own, err := e.Conn.HashKV(ctx, found.Revision)
	switch {
	case errors.Is(err, etcd.ErrCompacted):
		return false, err, nil
	case err != nil:
		return false, nil, err
	case !own.Comparable(found):
		return false, fmt.Errorf("the member is compacted at revision %d, the snapshot at %d", own.Compacted,
			found.Compacted), nil
	case own.Sum != found.Sum:
		return false, nil, fmt.Errorf("the snapshot's data is not what the member holds at revision %d: hash %s, "+
			"and the member's is %s", found.Revision, found.String(), own.String())
	}
	return true, nil, nil
}

// manualSnapshotName returns the file name of a snapshot that a user asked for.
func manualSnapshotName(at time.Time) string { return at.UTC().Format("20060102T150405Z") + ".db" }
