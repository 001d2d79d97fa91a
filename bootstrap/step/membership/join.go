package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// JoinMembers adds the control planes without a vote to etcd, one at a time. The load balancers must know them already. If it is
// interrupted, the next apply continues.
func (c *MemberChanges) JoinMembers(ctx context.Context) error {
	for _, m := range c.ControlPlanes() {
		if !c.Joins(m) {
			continue
		}
		err := c.EachStage(StepJoin.Stage(), []*fleet.Machine{m}, func(m *fleet.Machine, sink event.Sink) error { return c.joinMember(ctx, m, sink) })
		if err != nil {
			return err
		}
		delete(c.joining, m.Node.Name)
	}
	return nil
}

// joinMember makes m a control plane of a cluster that serves. Its etcd member is added as a learner, the machine starts, and the member
// gets its vote when it has caught up. An interruption before the vote does not change the quorum of the others.
func (c *MemberChanges) joinMember(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if c.staleData[m.Node.Name] {
		if err := admin.MoveDataAside(ctx, c.Fleet, m, sink); err != nil {
			return err
		}
	}
	id, err := addLearner(ctx, c.Fleet, m)
	if err != nil {
		return err
	}
	if m.State, err = c.StateOf(c.Input(), m.Node); err != nil {
		return err
	}
	sink.Emit(event.Event{Kind: event.Changed, Subject: "etcd member", Message: "is a learner, which has no vote"})
	err = startAndVote(ctx, m.Node.Name,
		func(ctx context.Context) error { return startMember(ctx, m, sink) },
		func(ctx context.Context) error {
			return Promote(ctx, c.Fleet, m, id, sink, func(ctx context.Context) (*etcd.Client, []etcd.Member, error) { return votingClient(ctx, c.Fleet) })
		})
	if err != nil {
		return err
	}
	sink.Emit(event.Event{Kind: event.Changed, Subject: "etcd member", Message: "votes"})
	waiting, cancel := c.Within(ctx)
	defer cancel()
	return wait.Wait(waiting, sink, append(m.ReadyConditions(), install.Joined(c.Fleet, m.Node.Name, m.NodeReady))...)
}

func startMember(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if err := m.Agent.Converge(ctx, m.State, sink); err != nil || m.Facts.EtcdData != node.EtcdDataMissing {
		return err
	}
	// The kubelet has been waiting for the lost data. Without a restart it would retry only after minutes.
	return m.Agent.RestartKubelet(ctx)
}

// addLearner adds m's member as a learner, unless it is a member already, and stores its entry.
func addLearner(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (id uint64, err error) {
	client, _, err := votingClient(ctx, f)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	self, members, err := client.AddLearner(ctx, components.PeerURL(m.Node))
	if err != nil {
		return 0, err
	}
	if data, err := fleet.HasEtcdData(ctx, m); err != nil {
		return 0, err
	} else if !data { // a member that has run keeps the entry that it started with
		f.Entries[m.Node.Name] = NewEntry(f, m.Node, members)
	}
	return self.ID, SaveEntries(f)
}

// NewEntry returns the settings with which n's member joins the given members. etcd compares their number and URLs with its own list.
// A member that has not started yet has no name there, so it gets one here.
func NewEntry(f *fleet.Fleet, n config.Node, members []etcd.Member) components.EtcdEntry {
	out, others := components.EtcdEntry{Existing: true}, map[string]string{}
	for _, member := range members {
		if member.Peer == components.PeerURL(n) {
			out.Token = fmt.Sprintf("%s-%x", f.Certs.ClusterID(), member.ID)
			continue
		}
		others[cmp.Or(member.Name, fmt.Sprintf("member-%x", member.ID))] = member.Peer
	}
	out.Initial = initialCluster(n, others)
	return out
}
