package record

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
)

// State returns the cluster's state as the record has it. Without a record, it is that of the state directory.
func (l *Log) State() *statedir.State {
	if l.last == nil {
		return l.via.Dir.State()
	}
	return &l.last.State
}

// UpdateCache copies the record's state to the state directory, if somebody else has written the record since.
// A machine of a cluster made by hand follows the declaration instead, and copies only restores and recoveries.
func (l *Log) UpdateCache() error {
	via := l.via
	if l.last == nil || l.cursor.Copied == l.last.version() {
		return nil
	}
	l.cursor.Copied = l.last.version()
	return via.Dir.Cache(func(s *statedir.State) {
		recorded := l.last.State.Shared()
		if recorded.Nodes != nil && via.LocalNode == "" {
			recorded.Nodes, recorded.Local = withOwnAccess(via, recorded.Nodes, s.Nodes), s.Local
			recorded.Served = cmp.Or(recorded.Served, s.Served)
			*s = recorded
		}
		s.CopyReplacement(&recorded)
		s.Local.Cursor = l.cursor
	})
}

// withOwnAccess returns the recorded nodes with this operator's settings. own are the nodes in the state directory.
// Users and key files differ between operators, so the SSH settings of a node are those that this operator has for it,
// or else the defaults of the cluster file. A BMC is never taken from the record: it names a file of the operator's,
// and an address that receives it.
func withOwnAccess(via *reach.Reach, recorded, own []statedir.Node) []statedir.Node {
	var declared statedir.State
	declared.SetNodes(via.Cluster.Nodes)
	known := slices.Concat(declared.Nodes, own)
	at := func(n statedir.Node) func(statedir.Node) bool {
		return func(other statedir.Node) bool { return other.Address == n.Address }
	}
	nodes := make([]statedir.Node, 0, len(recorded))
	for _, n := range recorded {
		port := n.SSH.Port
		n.SSH = via.Cluster.SSH
		n.SSH.Port = cmp.Or(port, n.SSH.Port)
		if i := slices.IndexFunc(known, at(n)); i >= 0 {
			n.SSHAddress, n.SSH, n.BMC = known[i].SSHAddress, known[i].SSH, known[i].BMC
		}
		nodes = append(nodes, n)
	}
	for _, n := range own { // what an earlier cluster has left behind may be known here alone
		ofEarlierCluster := n.Left != "" && node.OriginalID(n.Left) != node.OriginalID(via.Certs.ClusterID())
		if ofEarlierCluster && !slices.ContainsFunc(recorded, at(n)) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// GuardDecided returns [ErrChanged] if the control planes know more about restores and recoveries than the state
// directory, and updates that. Call it after taking the cluster's lock. It needs no API server.
func GuardDecided(ctx context.Context, via *reach.Reach) error {
	l, err := read(ctx, via, nil)
	if err != nil || l.last == nil {
		return err
	}
	known, now := via.Dir.State(), &l.last.State
	isSame := known.Epoch == now.Epoch && reflect.DeepEqual(known.Unfinished.Restore, now.Unfinished.Restore) &&
		reflect.DeepEqual(known.Unfinished.Recovery, now.Unfinished.Recovery)
	if isSame {
		return nil
	}
	if err := via.Dir.Update(func(s *statedir.State) { s.CopyReplacement(now) }); err != nil {
		return err
	}
	return fmt.Errorf("%w: it has worked on a restore or a recovery. Run the command again", ErrChanged)
}

// Decide changes the state on every connected control plane, declared or former, and then in the state directory. It
// fails unless all of them have it, so call it before a step that any other operator must know of. It adds no entry, and
// needs no API server. The caller must hold the cluster's lock.
func Decide(ctx context.Context, via *reach.Reach, change func(*statedir.State)) error {
	l, err := read(ctx, via, nil)
	if err != nil {
		return err
	}
	if l.last == nil {
		l.last = &Record{Format: recordFormat}
	}
	r, s := l.last, via.Dir.State()
	s.AddNotices(r.State.Notices...)
	change(s)
	if via.LocalNode == "" {
		r.State = s.Shared()
	}
	r.State.CopyReplacement(s)
	r.State.AddNotices(s.Notices...)
	r.Cluster = via.Certs.ClusterID()
	r.Revision++
	text, err := encode(r, via.Certs)
	if err != nil {
		return err
	}
	err = reach.ForEach(holders(via.AllControlPlanes()), func(m *reach.Machine) error {
		return agent.Do(ctx, m.Agent, call.WriteRecord, text)
	})
	if err != nil {
		return fmt.Errorf("record the operation: %w", err)
	}
	l.cursor.Copied = r.version()
	s.Local.Cursor = l.cursor
	return via.Dir.Update(func(local *statedir.State) { *local = *s })
}

// ControlPlanes returns the control planes that were applied, and have not left.
func (l *Log) ControlPlanes() []config.Node {
	return slices.DeleteFunc(l.State().AppliedNodes(), func(n config.Node) bool { return n.Role != config.ControlPlane })
}
