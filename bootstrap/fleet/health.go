package fleet

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// APIReady returns nil if the API server on m is ready.
func (m *Machine) APIReady(ctx context.Context) error {
	client, err := m.API()
	if err != nil {
		return err
	}
	return client.CheckReady(ctx)
}

// Voting returns nil if the etcd member on m is healthy, which needs a quorum.
func (m *Machine) Voting(ctx context.Context) error {
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	err = client.CheckHealthy(ctx)
	return errors.Join(err, client.Close())
}

// Serves reports whether m is a control plane of this cluster whose API server is ready or whose etcd member is
// healthy. Two such machines must not be disrupted at the same time.
func (m *Machine) Serves(ctx context.Context) bool {
	return (m.FromKubeadm || m.Facts.Cluster == m.fleet.Certs.ClusterID()) &&
		(m.APIReady(ctx) == nil || m.Voting(ctx) == nil)
}

// ReadyConditions returns the conditions for a healthy control plane: m's etcd member votes, and its API server is
// ready.
func (m *Machine) ReadyConditions() []wait.Condition {
	return []wait.Condition{
		{Name: "etcd member votes", Node: m.Node.Name, Test: m.Voting},
		{Name: "API server is ready", Node: m.Node.Name, Test: m.APIReady},
	}
}

// NodesReady returns nil if the Nodes of all control planes and workers are Ready. Skipped machines do not count.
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

// HasServed reports whether the cluster has ever run, even if it is down now: one of its control planes has etcd data,
// or once had. It needs their facts.
func HasServed(f *Fleet) bool {
	return slices.ContainsFunc(f.ControlPlanes(), func(m *Machine) bool {
		return m.FromKubeadm || m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.EtcdData != node.NoEtcdData
	})
}

// AnyServes reports whether [Machine.Serves] is true for any control plane. It asks them in parallel.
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

// NodeReady returns nil if m's Node is Ready.
func (m *Machine) NodeReady(ctx context.Context) error {
	client, err := m.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return client.CheckNodeReady(ctx, m.Node.Name)
}

// FollowsLeader returns nil if the etcd member on m knows a leader. The member may be a learner.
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

// Bare reports whether the cluster is new: none of its control planes belongs to a cluster, Slipway's or kubeadm's. It
// needs their facts.
func (f *Fleet) Bare() bool {
	for _, m := range f.ControlPlanes() {
		if m.Facts.Cluster != "" || m.FromKubeadm {
			return false
		}
	}
	return true
}
