package admin

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
)

// What a snapshot may be taken before; its file is named after it.
const (
	BeforeMembers  = "members" // come or go, as the file says
	beforeRemove   = "remove"  // of a member by hand
	beforeSpace    = "space"   // is made by forgetting history
	beforeDefrag   = "defrag"
	BeforeRestore  = "restore"  // of another state, over a cluster that serves
	BeforeRecover  = "recover"  // of a cluster from one member
	BeforeUndelete = "undelete" // with --overwrite
)

// noSnapshotHint ends the remedy where a user may skip the snapshot.
const noSnapshotHint = "; --no-snapshot goes on without"

// SnapshotError is a snapshot that failed before a risky change, although etcd has a quorum. Nothing was changed.
type SnapshotError struct {
	Dir  string
	Err  error
	Skip string // how it is done without, for the remedy; "" for not at all
}

func (e *SnapshotError) Error() string {
	return fmt.Sprintf("no snapshot of etcd could be taken first, and nothing was changed: %v", e.Err)
}

func (e *SnapshotError) Unwrap() error { return e.Err }

// Remedy is the way on.
func (e *SnapshotError) Remedy() string {
	return "slipway etcd snapshot shows what it fails for; in " + e.Dir + " it needs twice the room of the database" + e.Skip
}

// SnapshotFirst takes a snapshot of etcd before a risky change and returns its path in the state directory. before is one of the words
// above. If no member votes, it emits a warning and returns "". An
// error means that there is a quorum but no snapshot; nothing was changed yet.
func SnapshotFirst(ctx context.Context, f *fleet.Fleet, before string) (path string, err error) {
	q, why := ConnectMembers(ctx, f, f.AllControlPlanes())
	if err := ctx.Err(); err != nil {
		return "", context.Cause(ctx)
	}
	if len(q.HealthyVoters()) == 0 {
		f.Sink.Emit(event.Event{Kind: event.Warning, Message: fmt.Sprintf("no snapshot of etcd is taken before the change (%s), since no member has a quorum: %v", before, why)})
		return "", nil
	}
	return SnapshotFirstFrom(ctx, f, q, before, "")
}

// RequireSnapshot is SnapshotFirst for a change that needs a quorum. If no member votes, it returns an error.
func RequireSnapshot(ctx context.Context, f *fleet.Fleet, before string) (path string, err error) {
	q, why := ConnectMembers(ctx, f, f.AllControlPlanes())
	if len(q.HealthyVoters()) == 0 {
		return "", fmt.Errorf("no member of etcd votes, so no snapshot could be taken, and nothing was changed: %w", why)
	}
	return SnapshotFirstFrom(ctx, f, q, before, "")
}

// ConnectMembers connects to the members on the given machines and checks whether they vote. The error says why some do not.
// Fleet.Disconnect closes the connections.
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
		asked, of[m] = append(asked, m), &Member{M: m, Conn: client}
		q.All = append(q.All, of[m])
	}
	if len(asked) == 0 {
		return q, errors.New("no control plane of this cluster answers")
	}
	return q, fleet.Each(asked, func(m *fleet.Machine) error { return of[m].CheckVote(ctx) })
}

// CheckVote checks whether the member votes, and records its state.
func (e *Member) CheckVote(ctx context.Context) error {
	if e.seen, e.err = e.Conn.Status(ctx); e.err == nil {
		e.ID, e.err = e.seen.ID, e.Conn.CheckHealthy(ctx)
	}
	return e.err
}

// SnapshotFirstFrom is SnapshotFirst from members that are connected already. It then deletes the oldest of these snapshots. skip ends
// the remedy of a *SnapshotError: how to go on without a snapshot.
func SnapshotFirstFrom(ctx context.Context, f *fleet.Fleet, q *Members, before, skip string) (saved string, err error) {
	err = f.Stage("snapshot", func(sink event.Sink) error {
		path, err := fleet.KeptPath(f, "", "snapshots", SnapshotName(time.Now(), before), false)
		if err != nil {
			return err
		}
		taken, err := TakeSnapshot(ctx, q.HealthyVoters(), path, sink)
		if err != nil {
			return &SnapshotError{filepath.Dir(path), err, skip}
		}
		sink.Emit(event.Event{Kind: event.Changed, Node: taken.Member, Subject: "snapshot", Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
		saved = path
		deleteOlder(f, path, sink)
		return nil
	})
	return saved, err
}
