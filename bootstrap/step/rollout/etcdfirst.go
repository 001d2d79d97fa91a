package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// apiServerGrace is how long an API server may take to finish its requests.
const apiServerGrace = 30 * time.Second

// replacesEtcdFirst reports whether both etcd and the API server of m restart, outside an upgrade. If they restarted
// together, the API server would accept requests that it cannot answer, and hang until it is killed.
func (r *Rollout) replacesEtcdFirst(m *fleet.Machine) bool {
	changes := func(pod string) bool {
		return slices.ContainsFunc(m.Changes, func(c node.Change) bool { return c.ID == node.StaticPodID(pod) })
	}
	return changes("etcd") && changes(layout.APIServer) && r.Change == nil
}

// replaceEtcd gives m its new etcd. If another control plane serves, it first stops the API server of m, which the next
// converge starts again. The only API server of a cluster is never left without its manifest.
func (r *Rollout) replaceEtcd(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if slices.ContainsFunc(r.Fleet.ControlPlanes(), func(o *fleet.Machine) bool { return o != m && o.Host != nil && !r.joins(o) }) {
		stop := node.StopRequest{Pods: []string{layout.APIServer}, AsideDir: node.StoppedManifestsDir, Grace: apiServerGrace}
		if err := m.Agent.StopStaticPods(ctx, stop, sink); err != nil {
			return err
		}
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
