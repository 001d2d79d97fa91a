package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
)

// snapshotLatest takes a snapshot of an etcd without quorum from the files of the member with the latest data. Running
// members are not asked first: without quorum one may serve no clients, or may leave out entries that it does not know
// to be committed. They are asked only if no machine can give its files.
func snapshotLatest(
	ctx context.Context, f *fleet.Fleet, q *quorum.Members, path string, sink event.Sink,
) (*status.Snapshot, error) {
	reached := slices.DeleteFunc(slices.Clone(f.Machines), func(m *fleet.Machine) bool { return m.Host == nil })
	reasons := []error{fleet.ForEach(reached, func(m *fleet.Machine) error {
		if err := m.GatherFacts(ctx); err != nil || m.Facts.Cluster != f.Certs.ClusterID() {
			return err
		}
		_, err := quorum.CheckData(ctx, m)
		return err
	})}
	var members []*fleet.Machine
	for _, m := range reached {
		switch s := m.DataCheck; {
		case s == nil || !s.HasData:
			reasons = append(reasons, fleet.NodeError(m.Node.Name, errors.New("it has no etcd data")))
		case s.Broken+s.Untried != "":
			reasons = append(reasons, fleet.NodeError(m.Node.Name, errors.New(cmp.Or(s.Broken, s.Untried))))
		default:
			members = append(members, m)
		}
	}
	if len(members) > 0 {
		m := WithLatestData(members)
		sink.Emit(event.Event{Kind: event.Progress, Node: m.Node.Name, Subject: "snapshot", Message: "taken from its files"})
		return FromDisk(ctx, m, path)
	}
	for _, e := range q.All {
		if e.Answers() && !e.Learner && e.ID != 0 {
			taken, err := snapshotOf(ctx, e, path, sink)
			if err == nil {
				return taken, nil
			}
			reasons = append(reasons, fleet.NodeError(e.NodeName(), err))
		}
	}
	return nil, errors.Join(append([]error{q.NoQuorumError("take a snapshot")}, reasons...)...)
}

// FromDisk writes a snapshot to path that m makes from the data files of its etcd member. It needs neither a
// running member nor a quorum. The machine checks the snapshot against what etcd reads from the same files.
func FromDisk(ctx context.Context, m *fleet.Machine, path string) (*status.Snapshot, error) {
	out := &status.Snapshot{Path: path, Member: m.Node.Name, Compared: true}
	var err error
	out.Bytes, err = etcd.SaveSnapshot(path, func(to io.Writer) error {
		return m.Agent.SnapshotEtcd(ctx, to)
	}, func(draft string) error {
		found, err := etcd.HashFile(draft)
		out.Revision, out.Compacted, out.Hash = found.Revision, found.Compacted, found.String()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("snapshot of the files of %s: %w", m.Node.Name, err)
	}
	return out, nil
}

// WithLatestData returns the machine whose etcd member has the newest Raft log, by term and then index. members must not be
// empty, and [quorum.CheckData] must have succeeded for each.
func WithLatestData(members []*fleet.Machine) *fleet.Machine {
	return slices.MaxFunc(members, func(a, b *fleet.Machine) int {
		one, other := a.DataCheck.Last, b.DataCheck.Last
		return cmp.Or(cmp.Compare(one.Term, other.Term), cmp.Compare(one.Index, other.Index),
			strings.Compare(b.Node.Name, a.Node.Name))
	})
}
