package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// declaredPeers returns the nodes of the cluster file that have m's role, including m.
func declaredPeers(f *fleet.Fleet, m *fleet.Machine) []config.Node {
	return slices.DeleteFunc(slices.Clone(f.Cluster.Nodes), func(n config.Node) bool { return n.Role != m.Node.Role })
}

// isDispensable reports whether the cluster file has enough machines of m's role to serve without m.
func isDispensable(f *fleet.Fleet, m *fleet.Machine) bool {
	least := map[config.Role]int{config.ControlPlane: 3, config.LoadBalancer: 2}
	return len(declaredPeers(f, m)) >= least[m.Node.Role]
}

// waitDispensable waits until [checkDispensable] passes.
func waitDispensable(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	if m.Node.Role == config.Worker {
		return nil
	}
	return explainIndispensable(f, await(ctx, sink, f.WaitTimeout(), "the cluster can do without it",
		func(ctx context.Context) error { return checkDispensable(ctx, f, m) }))
}

func explainIndispensable(f *fleet.Fleet, err error) error {
	if err == nil {
		return nil
	}
	return exit.Wrap(err).WithCode(exit.Machine).WithRemedy("repair the others first: " + f.CommandLine("status") +
		" shows what is wrong")
}

// checkDispensable returns nil if the other control planes or load balancers can do the work of m now, or if the
// cluster file has too few for that.
func checkDispensable(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	others := slices.DeleteFunc(f.WithRole(m.Node.Role), func(o *fleet.Machine) bool { return o == m })
	switch {
	case m.Node.Role == config.ControlPlane:
		return checkQuorumWithout(ctx, f, m, others)
	case m.Node.Role == config.Worker || !isDispensable(f, m):
		return nil
	}
	failures := []error{errors.New("no other load balancer works")}
	for _, o := range others {
		err := checkBalancer(ctx, o)
		if err == nil {
			return nil
		}
		failures = append(failures, fleet.NodeError(o.Node.Name, err))
	}
	return errors.Join(failures...)
}

// checkQuorumWithout returns nil if enough of others vote, and have a ready API server. It counts etcd's own members,
// since the cluster file may be out of date.
func checkQuorumWithout(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, others []*fleet.Machine) error {
	members, err := listMembers(ctx, f)
	if err != nil {
		return err
	}
	voters := slices.DeleteFunc(members, func(e etcd.Member) bool { return e.Learner })
	if len(voters) < 3 && !isDispensable(f, m) { // the plan has announced the outage
		return nil
	}
	var votes atomic.Int32
	failures := fleet.ForEach(others, func(o *fleet.Machine) error {
		if _, isVoter := admin.FindMember(voters, o.Node); !isVoter {
			return errors.New("it is no voting member")
		}
		for _, c := range o.ReadyConditions() {
			if err := c.Test(ctx); err != nil {
				return err
			}
		}
		votes.Add(1)
		return nil
	})
	if has, need := int(votes.Load()), len(voters)/2+1; has < need {
		short := fmt.Errorf("etcd would lose its quorum: it needs %d of %d members, and without %s only %d serve",
			need, len(voters), m.Node.Name, has)
		return errors.Join(short, failures)
	}
	return nil
}

// listMembers returns etcd's members, as the first control plane that is healthy knows them.
func listMembers(ctx context.Context, f *fleet.Fleet) ([]etcd.Member, error) {
	failures := []error{errors.New("no member of etcd answers")}
	for _, m := range f.ControlPlanes() {
		client, err := m.Etcd()
		if err != nil {
			return nil, err
		}
		var members []etcd.Member
		if err = client.CheckHealthy(ctx); err == nil {
			members, err = client.Members(ctx)
		}
		if err = errors.Join(err, client.Close()); err == nil {
			return members, nil
		}
		failures = append(failures, fleet.NodeError(m.Node.Name, err))
	}
	return nil, errors.Join(failures...)
}

// checkBalancer returns nil if HAProxy listens on m, and keepalived runs there.
func checkBalancer(ctx context.Context, m *fleet.Machine) error {
	conn, err := m.Host.Dial(ctx, "tcp", layout.Loopback(layout.HAProxyHealthPort))
	if err != nil {
		return fmt.Errorf("HAProxy does not answer: %w", err)
	}
	if err := conn.Close(); err != nil {
		return err
	}
	facts, err := m.Agent.GatherFacts(ctx, node.FactsRequest{Programs: []string{"keepalived"}})
	if err == nil && len(facts.Running) == 0 {
		return errors.New("keepalived does not run")
	}
	return err
}

// takeOverTimeout is how long another machine may take to answer at the shared address.
const takeOverTimeout = 15 * time.Second

// handOver moves the shared address and etcd's leadership away from m. It fails if the endpoint does not answer then,
// and lets m have the address again.
func handOver(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	if m.Node.Role == config.Worker || m.Host == nil {
		return nil
	}
	if m.Node.Role == config.ControlPlane {
		if err := rollout.MoveLeader(ctx, m); err != nil {
			fleet.Warn(sink, "etcd may have to elect a leader: "+err.Error())
		}
	}
	if !rollout.SharesAddress(f, m) {
		return nil
	}
	err := rollout.YieldAddress(ctx, f, m, fleet.YieldDuration)
	if err == nil {
		endpoint := f.EndpointCondition()
		err = await(ctx, sink, takeOverTimeout, endpoint.Name, endpoint.Test)
	}
	if err != nil {
		return errors.Join(err, rollout.YieldAddress(context.WithoutCancel(ctx), f, m, 0))
	}
	return nil
}
