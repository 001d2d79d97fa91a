package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// joinMember makes m a control plane of a cluster that serves. Its etcd member is added as a learner, the machine
// starts, and the member gets its vote when it has caught up. An interruption before the vote does not change the
// quorum of the others.
//
// It does not wait until the Node is Ready: the pod network's objects, or its new addresses, may come in later steps.
func (c *Changes) joinMember(ctx context.Context, in *components.Input, m *reach.Machine, sink event.Sink) error {
	if err := c.addVoter(ctx, in, m, func(s node.State) node.State { return s }, sink); err != nil {
		return err
	}
	waiting, cancel := c.via.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(waiting, sink, append(m.ReadyConditions(), install.RegisteredCondition(m.Node.Name, m.CheckNodeReady))...)
}

// addVoter makes m's member a voter. It converges m to the part of its state that part returns. It is idempotent.
func (c *Changes) addVoter(
	ctx context.Context, in *components.Input, m *reach.Machine, part func(node.State) node.State, sink event.Sink,
) error {
	if c.staleData[m.Node.Name] {
		if err := quorum.MoveDataAside(ctx, c.via, m, sink); err != nil {
			return err
		}
		delete(c.staleData, m.Node.Name)
	}
	connect := func(ctx context.Context) (*etcd.Client, []etcd.Member, error) { return votingClient(ctx, c.via) }
	planned := m.State
	id, err := AddLearner(ctx, c.via, in, m, connect, sink)
	if err != nil {
		return err
	}
	m.State.Spared, m.State.TakeOver = planned.Spared, planned.TakeOver
	votes, err := startAndVote(ctx,
		func(ctx context.Context) error { return startMember(ctx, m, part(m.State), sink) },
		func(ctx context.Context) error { return promote(ctx, c.via, m, id, connect, sink) })
	if err != nil {
		return stuckMemberError(m.Node.Name, votes, err)
	}
	return nil
}

// withOnlyEtcd returns s as a partial state without the static pods other than etcd.
func withOnlyEtcd(s node.State) node.State {
	s = install.Partial(s)
	s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(r node.Resource) bool {
		pod := r.ID().StaticPod()
		return pod != "" && pod != "etcd"
	})
	return s
}

// stuckMemberError returns the error about a control plane that joined etcd, but did not become ready.
func stuckMemberError(name string, votes bool, err error) error {
	if votes {
		return exit.Errorf(exit.Failed, "%s has its vote in etcd and counts for the quorum, but it did not become ready: %w",
			name, err).WithNode(name).WithRemedy("`slipway doctor` says what is wrong. Then apply again, which continues with it. " +
			"Do not switch it off: etcd counts on it. To remove it instead, take it out of the file and apply")
	}
	return exit.Errorf(exit.Failed, "%s has no vote in etcd yet, and does not count for the quorum: %w",
		name, err).WithNode(name).WithRemedy("check port 2380 between the control planes; `slipway doctor` looks for other causes. " +
		"Then apply again, which continues with it; " +
		"or take it out of the file and apply, which removes it from etcd")
}

// Connect is a function that returns a client of a voting etcd member, and the members that it knows. The caller closes
// the client.
type Connect func(context.Context) (*etcd.Client, []etcd.Member, error)

// AddLearner adds m's etcd member as a learner, unless it is a member already, and returns its ID. It adds the
// member's entry to in.Members, saves the entries, and sets m.State to start the member with it.
func AddLearner(
	ctx context.Context, via *reach.Reach, in *components.Input, m *reach.Machine, connect Connect, sink event.Sink,
) (id uint64, err error) {
	client, _, err := connect(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	if s, err := client.Status(ctx); err == nil && kubeversion.Older(via.EtcdVersion(), s.Storage) {
		return 0, exit.Unfit(m.Node.Name, fmt.Sprintf("the cluster runs etcd %s, and the bundle has %s", s.Version, via.EtcdVersion()),
			"use the bundle that the other control planes have")
	}
	self, members, err := client.AddLearner(ctx, components.PeerURL(m.Node))
	if err != nil {
		return 0, err
	}
	hasRun, err := reach.HasEtcdData(ctx, m)
	if err != nil {
		return 0, err
	}
	if _, known := in.Members[m.Node.Name]; !known || !hasRun { // a member keeps the entry that it has started with
		in.Members[m.Node.Name] = newEntry(via, m.Node, members)
	}
	if err := SaveEntries(via.Dir, in.Members); err != nil {
		return 0, err
	}
	sink.Emit(event.Event{Kind: event.Changed, Subject: "etcd member", Message: "is a learner, which has no vote"})
	m.State, err = in.State(m.Node)
	return self.ID, err
}

// StartAndPromote converges m, and promotes its learner when that has caught up. votes reports whether the member
// counts for the quorum, also if there is an error.
func StartAndPromote(
	ctx context.Context, via *reach.Reach, m *reach.Machine, id uint64, connect Connect, sink event.Sink,
) (votes bool, err error) {
	return startAndVote(ctx,
		func(ctx context.Context) error { return startMember(ctx, m, m.State, sink) },
		func(ctx context.Context) error { return promote(ctx, via, m, id, connect, sink) })
}

// startAndVote runs start and vote at the same time, because each waits for the other.
func startAndVote(ctx context.Context, start, vote func(context.Context) error) (votes bool, err error) {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer exit.OnPanic()
		return start(ctx)
	})
	g.Go(func() error {
		defer exit.OnPanic()
		err := vote(ctx)
		votes = err == nil
		return err
	})
	err = g.Wait()
	return votes, err
}

func startMember(ctx context.Context, m *reach.Machine, s node.State, sink event.Sink) error {
	if err := m.Converge(ctx, s, sink); err != nil || m.Facts.EtcdData != node.EtcdDataMissing {
		return err
	}
	// The kubelet has been waiting for the lost data. Without a restart it would retry only after minutes.
	return agent.Do(ctx, m.Agent, call.RestartKubelet, call.None{})
}

// promote waits until the learner on m has caught up, and gives it its vote.
func promote(ctx context.Context, via *reach.Reach, m *reach.Machine, id uint64, connect Connect, sink event.Sink) error {
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	err := wait.Wait(ctx, sink,
		m.Condition("etcd member has caught up", func(ctx context.Context) error {
			if err := m.CheckEtcdHasLeader(ctx); err != nil {
				return err
			}
			client, _, err := connect(ctx)
			if err != nil {
				return err
			}
			return errors.Join(client.Promote(ctx, id), client.Close())
		}))
	if err == nil {
		sink.Emit(event.Event{Kind: event.Changed, Subject: "etcd member", Message: "votes"})
	}
	return err
}
