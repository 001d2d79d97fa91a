package admin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
)

// The changes before which a snapshot is taken automatically. The value becomes part of the file name, and is the
// snapshot's kind for [PruneSnapshots].
const (
	BeforeMembers  = "members" // apply adds or removes members
	beforeRemove   = "remove"  // slipway etcd remove
	beforeSpace    = "space"   // slipway etcd alarm recover
	beforeDefrag   = "defrag"
	BeforeRestore  = "restore"  // a restore replaces the data of a running cluster
	BeforeRecover  = "recover"  // slipway etcd recover
	BeforeStop     = "stop"     // slipway stop, in a cluster without a backup block
	BeforeUndelete = "undelete" // an undelete overwrites objects
)

// noSnapshotHint ends the remedy where a user may skip the snapshot.
const noSnapshotHint = "; --no-snapshot goes on without"

// SnapshotError reports that the snapshot before a risky change failed, although etcd has a quorum. Nothing was
// changed.
type SnapshotError struct {
	Dir  string // where the snapshot was to be saved
	Err  error
	Skip string // end of the remedy that says how to skip the snapshot; "" if it is required
}

func (e *SnapshotError) Error() string {
	return fmt.Sprintf("no snapshot of etcd could be taken first, and nothing was changed: %v", e.Err)
}

func (e *SnapshotError) Unwrap() error { return e.Err }

// Remedy returns what the user should do next.
func (e *SnapshotError) Remedy() string {
	return "slipway etcd snapshot shows what it fails for; in " + e.Dir + " it needs twice the room of the database" + e.Skip
}

// SnapshotBeforeChange saves a snapshot of etcd in the state directory before a risky change, and returns its path. before
// names the change, such as [BeforeRestore]. If no member has a quorum, it emits a warning and returns "" without an
// error. If the snapshot fails, the error is a [*SnapshotError].
func SnapshotBeforeChange(ctx context.Context, f *fleet.Fleet, before string) (path string, err error) {
	q, why := ConnectMembers(ctx, f, f.AllControlPlanes())
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	if len(q.HealthyVoters()) == 0 {
		f.Sink.Emit(event.Event{Kind: event.Warning,
			Message: fmt.Sprintf("no snapshot of etcd is taken before the change (%s), since no member has a quorum: %v",
				before, why)})
		return "", nil
	}
	return SnapshotBeforeChangeFrom(ctx, f, q, before, "")
}

// RequireSnapshot is like [SnapshotBeforeChange], but returns an error if no member has a quorum.
func RequireSnapshot(ctx context.Context, f *fleet.Fleet, before string) (path string, err error) {
	q, why := ConnectMembers(ctx, f, f.AllControlPlanes())
	if len(q.HealthyVoters()) == 0 {
		return "", fmt.Errorf("no member of etcd votes, so no snapshot could be taken, and nothing was changed: %w", why)
	}
	return SnapshotBeforeChangeFrom(ctx, f, q, before, "")
}

// ConnectMembers connects to the etcd members on the given machines, and calls [Member.CheckVote] for each. The result
// is never nil, and is usable even with an error, which says why some members are not healthy. [fleet.Fleet.Disconnect]
// closes the connections.
func ConnectMembers(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) (*Members, error) {
	q, of, asked := &Members{}, map[*fleet.Machine]*Member{}, []*fleet.Machine(nil)
	for _, m := range machines {
		if !m.IsRemote() && (m.Host == nil || f.LocalNode == "" && m.Facts.Cluster != f.Certs.ClusterID()) {
			continue
		}
		client, err := m.Etcd()
		if err != nil {
			return q, fleet.NodeError(m.Node.Name, err)
		}
		f.OnClose(client.Close)
		asked, of[m] = append(asked, m), &Member{Machine: m, Conn: client}
		q.All = append(q.All, of[m])
	}
	if len(asked) == 0 {
		return q, errors.New("no control plane of this cluster answers")
	}
	return q, fleet.ForEach(asked, func(m *fleet.Machine) error { return of[m].CheckVote(ctx) })
}

// CheckVote asks the member for its status and stores it in e. It returns an error unless the member is a healthy voter
// in a cluster that has a quorum.
func (e *Member) CheckVote(ctx context.Context) error {
	if e.seen, e.err = e.Conn.Status(ctx); e.err == nil {
		e.ID, e.err = e.seen.ID, e.Conn.CheckHealthy(ctx)
	}
	return e.err
}

// SnapshotBeforeChangeFrom is like [SnapshotBeforeChange], but uses the healthy voters of q, which are connected already.
// skip becomes [SnapshotError.Skip].
func SnapshotBeforeChangeFrom(ctx context.Context, f *fleet.Fleet, q *Members, before, skip string) (saved string, err error) {
	err = f.RunStage("snapshot", func(sink event.Sink) error {
		path, err := NewSnapshotPath(f, time.Now(), before)
		if err != nil {
			return err
		}
		taken, err := TakeSnapshot(ctx, q.HealthyVoters(), path, sink)
		if err != nil {
			return &SnapshotError{filepath.Dir(path), err, skip}
		}
		sink.Emit(event.Event{Kind: event.Changed, Node: taken.Member, Subject: "snapshot",
			Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
		saved = path
		return nil
	})
	return saved, err
}

// addSnapshot adds to p the step that saves a snapshot and sets path. Older snapshots of that kind are pruned at the end.
func addSnapshot(p *operation.Plan, f *fleet.Fleet, q *Members, before string, path *string) {
	p.Steps = append(p.Steps, step.New("snapshot", "etcd's data goes to the state directory", func(ctx context.Context) (err error) {
		*path, err = SnapshotBeforeChangeFrom(ctx, f, q, before, noSnapshotHint)
		return err
	})...)
	p.Close = PruneAfter(f, before)
}
