package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// RemoveOptions says which member is removed, and how.
type RemoveOptions struct {
	Member string // name of its node, its own, or its ID
	Force  bool   // also one that is healthy
	// NoSnapshot skips the snapshot before the removal.
	NoSnapshot bool
	// Agree is called before anything changes, with the planned result. An error cancels the removal.
	Agree func(status.MembershipChange) error
}

// Remove removes a member from etcd, if the others still have a quorum. On a machine of a cluster without a file, it also deletes a dead
// control plane's Node and removes it from the declaration: joins and resets would wait for it. If it is interrupted, it can be run
// again.
func Remove(ctx context.Context, f *fleet.Fleet, how RemoveOptions) (*status.MembershipChange, error) {
	q, err := open(ctx, f)
	if err != nil {
		return nil, err
	}
	if err := journal.GuardRestore(f); err != nil {
		return nil, err
	}
	return removeMemberOf(ctx, f, q, how)
}

func removeMemberOf(ctx context.Context, f *fleet.Fleet, q *Members, how RemoveOptions) (*status.MembershipChange, error) {
	e, err := findToRemove(f, q, how.Member)
	if err != nil {
		return nil, err
	}
	if err := q.needQuorum("remove " + e.name()); err != nil {
		return nil, err
	}
	out := &status.MembershipChange{Member: e.name(), Before: q.majority(), After: q.majority()}
	if e.ID != 0 {
		out.ID, out.After = fmt.Sprintf("%x", e.ID), q.without(e)
		if err := mayRemove(f, q, e, out.After, how.Force); err != nil {
			return nil, err
		}
	}
	if how.Agree != nil {
		if err := how.Agree(*out); err != nil {
			return nil, err
		}
	}
	var peers []*kube.Client
	if f.LocalNode != "" {
		if peers, err = lock.PeerAPIs(ctx, f, q.otherVoters(e)); err != nil {
			return nil, err
		}
	}
	if e.ID != 0 && !how.NoSnapshot {
		if out.Snapshot, err = SnapshotFirstFrom(ctx, f, q, beforeRemove, noSnapshotHint); err != nil {
			return nil, err
		}
	}
	remove := func(ctx context.Context) error { return removeFromCluster(ctx, f, q, e, peers, out) }
	if f.LocalNode == "" {
		return out, lock.WithCluster(ctx, f, "etcd remove", remove)
	}
	return out, lock.InTurn(ctx, f, peers, f.LocalNode, remove)
}

// otherVoters returns the nodes of the healthy voters without e.
func (q *Members) otherVoters(e *Member) (out []config.Node) {
	for _, w := range q.HealthyVoters() {
		if w.M != nil && w != e {
			out = append(out, w.M.Node)
		}
	}
	return out
}

// findToRemove returns the member with that name. On a machine of the cluster it also finds a control plane whose member was removed
// before an interruption.
func findToRemove(f *fleet.Fleet, q *Members, called string) (*Member, error) {
	e, err := q.find(called)
	if err == nil || f.LocalNode == "" || q.from == nil {
		return e, err
	}
	for _, e := range q.All {
		if e.ID == 0 && e.name() == called && called != f.LocalNode {
			return e, nil
		}
	}
	return nil, err
}

// without returns the majority that remains if e is removed.
func (q *Members) without(e *Member) status.Majority {
	is := q.majority()
	if e.Learner {
		return is
	}
	healthy := is.Voting
	if e.healthy() {
		healthy--
	}
	return status.NewMajority(is.Voters-1, healthy)
}

func mayRemove(f *fleet.Fleet, q *Members, e *Member, after status.Majority, force bool) error {
	switch {
	case !e.Learner && after.Voters == 0:
		return exit.New(exit.Failed, "remove "+e.name()+": it is the only member",
			"slipway reset on the machine, or slipway destroy, takes a whole cluster off")
	case !e.Learner && after.Voting < after.Quorum:
		return exit.New(exit.Failed, "remove "+e.name()+": "+fmt.Sprintf("of the %d voters that remain %d are healthy, and %d must be", after.Voters, after.Voting, after.Quorum),
			"bring another member back first, or remove one that is dead: slipway etcd members shows them")
	case e.healthy() && e.M != nil && !force:
		hint := "--force removes it all the same"
		if f.LocalNode != "" {
			hint = "slipway reset on that machine takes it out of the cluster in order; " + hint
		}
		return exit.New(exit.Failed, "remove "+e.name()+": it is healthy, and a declared control plane: "+
			"its machine would be left with an API server that has no etcd",
			hint)
	}
	return nil
}

// removeFromCluster removes the member from etcd. On a machine of the cluster it then removes a dead control plane from the cluster, too.
// The declaration changes last, so that an interrupted removal can be continued.
func removeFromCluster(ctx context.Context, f *fleet.Fleet, q *Members, e *Member, peers []*kube.Client, out *status.MembershipChange) error {
	if e.ID != 0 {
		err := f.Stage("remove", func(sink event.Sink) error {
			if e.leads() && q.allHealthy() == nil {
				if err := e.Conn.MoveLeader(ctx); err != nil {
					return err
				}
			}
			by := slices.DeleteFunc(q.HealthyVoters(), func(o *Member) bool { return o == e })
			if err := by[0].Conn.RemoveMember(ctx, e.ID); err != nil {
				return err
			}
			sink.Emit(event.Event{Kind: event.Changed, Node: e.name(), Subject: "etcd member " + out.ID, Message: "removed"})
			return nil
		})
		if err != nil {
			return err
		}
	}
	var api *kube.Client
	var change record.Amendment // with a cluster file, the node stays declared
	if f.LocalNode != "" {
		api, change.Removed = peers[0], e.name()
	}
	if err := record.Amend(ctx, f, api, "etcd remove", change); err != nil {
		fleet.Warn(f.Sink, err.Error()) // the member is gone, and the rest must follow
	}
	switch {
	case e.M == nil:
	case f.LocalNode == "":
		out.Notes = append(out.Notes, fmt.Sprintf("%s still declares %s a control plane. Its etcd cannot start with the data that it has, since that is of a removed member.", f.Cluster.File, e.name()))
	case e.healthy():
		out.Notes = append(out.Notes, "Run slipway reset on "+e.name()+": its etcd does not start any more, and its Node and its place among the control planes go with that.")
	default:
		return giveUp(ctx, f, e, peers[0], out)
	}
	return nil
}

// giveUp deletes the Node of a dead control plane, and removes it from the declaration.
func giveUp(ctx context.Context, f *fleet.Fleet, e *Member, left *kube.Client, out *status.MembershipChange) error {
	m := e.M
	err := f.Stage("node", func(sink event.Sink) error { return fleet.Abandon(ctx, f, left, m, sink) })
	if errors.As(err, new(*fleet.AliveError)) {
		out.Notes = append(out.Notes, fmt.Sprintf("The kubelet of %s is at work, so its Node stays: run slipway reset there, which takes it out of the cluster, too.", m.Node.Name))
		return nil
	}
	if err != nil {
		return err
	}
	out.Notes = append(out.Notes, "Should "+m.Node.Name+" ever start again it must not reach the others: it still has its kubelet, and what could hold the cluster's address. Keep it off the network until slipway reset --force has run on it, or install it anew.")
	return f.Stage("declaration", func(event.Sink) error { return declaration.RemoveNode(ctx, f, left, m.Node.Name) })
}
