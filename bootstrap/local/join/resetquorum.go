package join

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// errQuorumNeeded matches the refusal to reset a control plane without which etcd has no quorum. --force does not
// override it.
var errQuorumNeeded = errors.New("etcd needs this member for its quorum")

// otherVoters returns the voters among members, without the one on self.
func otherVoters(members []etcd.Member, self config.Node) []etcd.Member {
	return slices.DeleteFunc(slices.Clone(members), func(o etcd.Member) bool {
		return o.Learner || o.Peer == components.PeerURL(self)
	})
}

// guardQuorum returns an [errQuorumNeeded] unless etcd can spare the member on self. It returns nil if self is the only voter.
func guardQuorum(ctx context.Context, f *fleet.Fleet, self config.Node, members []etcd.Member) error {
	if len(otherVoters(members, self)) == 0 {
		return nil
	}
	q := quorum.Of(members, func(o etcd.Member) error { return checkVoter(ctx, f, self, o) })
	needed, is := errors.AsType[*quorum.NeededError](q.CheckSpare(q.On(self), quorum.Removal))
	if !is || ctx.Err() != nil {
		return ctx.Err()
	}
	down := needed.Down
	remove := "slipway etcd remove " + down[0]
	if !f.Local.Has(declaration.File) {
		remove += " -f FILE, where the cluster file is"
	}
	return exit.New(exit.Quorum,
		needed.Error(),
		"nothing was changed. Bring "+fleet.JoinWithAnd(down)+" back first. A member that is gone for good is removed by "+remove,
	).WithKind(errQuorumNeeded)
}

// guardLostQuorum returns an [errQuorumNeeded] if etcd has no quorum now, and would have one with the member on m. A
// reset would make that outage last.
func guardLostQuorum(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	if m.Facts.EtcdData != node.EtcdDataPresent {
		return nil
	}
	var members []etcd.Member
	var running []string
	for _, n := range lock.OtherControlPlanes(f, m.Node.Name) {
		known, err := etcd.MembersFromPeer(ctx, f.EtcdAccess(components.PeerURL(n), m.Node.Name))
		if other, isMember := quorum.FindMember(known, n); err == nil && isMember && !other.Learner {
			members, running = known, append(running, n.Name)
		}
	}
	own, isMember := quorum.FindMember(members, m.Node)
	needed := status.NewMajority(len(otherVoters(members, m.Node))+1, 0).Quorum
	if !isMember || own.Learner || len(running)+1 != needed {
		return ctx.Err()
	}
	return exit.New(exit.Quorum,
		fmt.Sprintf("etcd has no quorum, and needs the member on %s beside %s to get one", m.Node.Name, fleet.JoinWithAnd(running)),
		"nothing was changed. Start it with systemctl start containerd kubelet, and let it reach the others at port 2380. "+
			"If its data is lost, switch this machine off, and run slipway etcd recover first",
	).WithKind(errQuorumNeeded)
}

// checkVoter returns nil if the member serves a read that needs a quorum.
func checkVoter(ctx context.Context, f *fleet.Fleet, self config.Node, member etcd.Member) error {
	if member.Learner || member.Peer == components.PeerURL(self) { // neither counts afterwards
		return nil
	}
	client, err := f.EtcdAt(self.Name, member.Client)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.CheckHealthy(ctx)
}

// leaveEtcd removes the member on self through another voter, unless [guardQuorum] refuses. It does nothing if self is
// no member, or the only voter.
func leaveEtcd(ctx context.Context, f *fleet.Fleet, self config.Node, members []etcd.Member) error {
	own, isMember := quorum.FindMember(members, self)
	if !isMember {
		return nil
	}
	if err := guardQuorum(ctx, f, self, members); err != nil {
		return err
	}
	var reasons []error
	for _, v := range otherVoters(members, self) {
		client, err := f.EtcdAt(self.Name, v.Client)
		if err != nil {
			return err
		}
		if err = errors.Join(client.RemoveMember(ctx, own.ID), client.Close()); err == nil {
			return nil
		}
		reasons = append(reasons, err)
	}
	return errors.Join(reasons...)
}

// forceLeaveEtcd takes the member on self out of etcd without the API and its lock. A member that is cleaned away, and
// not removed, would count against the quorum. It does nothing if no member with a quorum answers.
func forceLeaveEtcd(ctx context.Context, f *fleet.Fleet, self config.Node, sink event.Sink) error {
	members, err := listMembers(ctx, f, self)
	if err != nil {
		return ctx.Err()
	}
	if err := guardQuorum(ctx, f, self, members); err != nil { // a refusal needs no retries
		return err
	}
	return waitToLeave(ctx, sink, wait.Condition{Name: "its etcd member has left", Node: self.Name,
		Test: func(ctx context.Context) error { return leaveEtcd(ctx, f, self, members) }})
}
