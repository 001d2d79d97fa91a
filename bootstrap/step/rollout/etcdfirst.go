package rollout

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// replacesEtcdFirst reports whether both etcd and the API server of m restart, while another control plane serves. The
// only API server of a cluster is never left without its manifest. Nor is one in an upgrade: a rollback needs it.
func (r *Rollout) replacesEtcdFirst(m *fleet.Machine) bool {
	return install.ChangesPod(m.Changes, "etcd") && install.ChangesPod(m.Changes, layout.APIServer) && r.Change == nil &&
		slices.ContainsFunc(r.Fleet.ControlPlanes(), func(o *fleet.Machine) bool { return o != m && o.Host != nil && !r.joins(o) })
}

// replaceEtcd stops the API server of m, and then gives m its new etcd. The next converge starts the API server again. If
// both restarted together, the API server would accept requests that it cannot answer, and hang until it is killed.
func (r *Rollout) replaceEtcd(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if err := fleet.StopAPIServer(ctx, m, sink); err != nil {
		return err
	}
	etcdOnly := install.WithoutKubelet(m.State)
	etcdOnly.Resources = slices.DeleteFunc(etcdOnly.Resources, func(r node.Resource) bool {
		return slices.Contains([]string{layout.APIServer, layout.ControllerManager, layout.Scheduler}, r.ID().StaticPod())
	})
	if err := m.Agent.Converge(ctx, etcdOnly, sink); err != nil {
		return err
	}
	return install.WaitPodsOf(ctx, m, etcdOnly, install.GateTimeout(r.Fleet), sink)
}
