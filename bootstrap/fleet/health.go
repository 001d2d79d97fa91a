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

// CheckAPIReady returns nil if the API server on m is ready.
func (m *Machine) CheckAPIReady(ctx context.Context) error {
	client, err := m.API()
	if err != nil {
		return err
	}
	return client.CheckReady(ctx)
}

// CheckEtcdHealthy returns nil if the etcd member on m is healthy, which needs a quorum.
func (m *Machine) CheckEtcdHealthy(ctx context.Context) error {
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	err = client.CheckHealthy(ctx)
	return errors.Join(err, client.Close())
}

// IsServing reports whether m is a control plane of this cluster whose API server is ready or whose etcd member is
// healthy. Two such machines must not be disrupted at the same time.
func (m *Machine) IsServing(ctx context.Context) bool {
	return (m.FromKubeadm || m.Facts.Cluster == m.fleet.Certs.ClusterID()) &&
		(m.CheckAPIReady(ctx) == nil || m.CheckEtcdHealthy(ctx) == nil)
}

// ReadyConditions returns the conditions for a healthy control plane: m's etcd member votes, and its API server is
// ready.
func (m *Machine) ReadyConditions() []wait.Condition {
	return []wait.Condition{
		{Name: "etcd member votes", Node: m.Node.Name, Test: m.CheckEtcdHealthy},
		{Name: "API server is ready", Node: m.Node.Name, Test: m.CheckAPIReady},
	}
}

// CheckNodesReady returns nil if the Nodes of all control planes and workers are Ready. Skipped machines do not count.
func (f *Fleet) CheckNodesReady(ctx context.Context) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	SkipDisconnected(f)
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

// AnyServing reports whether [Machine.IsServing] is true for any control plane. It asks them in parallel.
func (f *Fleet) AnyServing(ctx context.Context) bool {
	var serving atomic.Bool
	_ = ForEach(f.ControlPlanes(), func(m *Machine) error {
		if m.IsServing(ctx) {
			serving.Store(true)
		}
		return nil
	})
	return serving.Load()
}

// CheckNodeReady returns nil if m's Node is Ready.
func (m *Machine) CheckNodeReady(ctx context.Context) error {
	client, err := m.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return client.CheckNodeReady(ctx, m.Node.Name)
}

// CheckEtcdHasLeader returns nil if the etcd member on m knows a leader. The member may be a learner.
func (m *Machine) CheckEtcdHasLeader(ctx context.Context) error {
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

// IsNewCluster reports whether the cluster is new: none of its control planes belongs to a cluster, Slipway's or kubeadm's. It
// needs their facts.
func (f *Fleet) IsNewCluster() bool {
	for _, m := range f.ControlPlanes() {
		if m.Facts.Cluster != "" || m.FromKubeadm {
			return false
		}
	}
	return true
}
