package fleet

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// APIReady asks m's own API server.
func (m *Machine) APIReady(ctx context.Context) error {
	client, err := m.API()
	if err != nil {
		return err
	}
	return client.CheckReady(ctx)
}

// Voting asks m's own etcd member.
func (m *Machine) Voting(ctx context.Context) error {
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	err = client.CheckHealthy(ctx)
	return errors.Join(err, client.Close())
}

// Serves reports whether m is a control plane at work: then it must not be disturbed together with another.
func (m *Machine) Serves(ctx context.Context) bool {
	return (m.FromKubeadm || m.Facts.Cluster == m.fleet.Certs.ClusterID()) && (m.APIReady(ctx) == nil || m.Voting(ctx) == nil)
}

// ReadyConditions is what must hold of one control plane.
func (m *Machine) ReadyConditions() []wait.Condition {
	return []wait.Condition{
		{Name: "etcd member votes", Node: m.Node.Name, Test: func(ctx context.Context) error { return m.Voting(ctx) }},
		{Name: "API server is ready", Node: m.Node.Name, Test: func(ctx context.Context) error { return m.APIReady(ctx) }},
	}
}

func (f *Fleet) NodesReady(ctx context.Context) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	SkipLost(f)
	var names []string
	for _, m := range f.WithRole(config.ControlPlane, config.Worker) {
		names = append(names, m.Node.Name)
	}
	return client.CheckNodesReady(ctx, names)
}

// HasServed reports whether the cluster has ever served, whether or not it does now. The control planes report
// that: one of them has, or once had, etcd data. It needs their facts.
func HasServed(f *Fleet) bool {
	return slices.ContainsFunc(f.ControlPlanes(), func(m *Machine) bool {
		return m.FromKubeadm || m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.EtcdData != node.NoEtcdData
	})
}

// outageTime is how long a test must keep failing before it counts as an outage. One failure may be an election or
// a busy machine.
const outageTime = 10 * time.Second

// Outage repeats test until it passes, and then returns nil. It returns the last error if test fails for ten
// seconds. Use it wherever a failure leads to a less careful path.
func Outage(ctx context.Context, test func(context.Context) error) error {
	for end := time.Now().Add(outageTime); ; {
		err := test(ctx)
		if err == nil || time.Now().After(end) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

// AnyServes reports whether some control plane is at work.
func (f *Fleet) AnyServes(ctx context.Context) bool {
	var serving atomic.Bool
	_ = Each(f.ControlPlanes(), func(m *Machine) error {
		if m.Serves(ctx) {
			serving.Store(true)
		}
		return nil
	})
	return serving.Load()
}

func (m *Machine) NodeReady(ctx context.Context) error {
	client, err := m.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return client.CheckNodeReady(ctx, m.Node.Name)
}

// FollowsLeader is nil once m's own member follows the others, as a learner or voting.
func (m *Machine) FollowsLeader(ctx context.Context) error {
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	s, err := client.Status(ctx)
	if err == nil && s.Leader == 0 {
		err = errors.New("it has not found the others yet")
	}
	return errors.Join(err, client.Close())
}
