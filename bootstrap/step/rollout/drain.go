package rollout

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// drains reports whether m is drained before its change.
func (r *Rollout) drains(m *fleet.Machine) bool {
	return r.drainsForVersion(m) || r.drainsIfReady(m)
}

// drainsIfReady reports whether m is drained although the cluster's version stays. A node that is not Ready is then
// changed without a drain, since the change may be its repair.
func (r *Rollout) drainsIfReady(m *fleet.Machine) bool {
	return r.CatchesUp(m) || r.drainsForSettings(m)
}

// CatchesUp reports whether m is a worker that has missed a change of version, and whose kubelet now restarts with the
// cluster's.
func (r *Rollout) CatchesUp(m *fleet.Machine) bool {
	return m.Node.Role == config.Worker && r.Change == nil && slices.Contains(r.Nodes.OtherVersion, m.Node.Name) &&
		install.RestartsKubelet(m.Changes)
}

// drainsForVersion reports whether m is a worker that gets another version. A kubelet of another minor version may not
// take over running pods: https://kubernetes.io/releases/version-skew-policy/#kubelet
func (r *Rollout) drainsForVersion(m *fleet.Machine) bool {
	return m.Node.Role == config.Worker && r.Change != nil && install.RestartsWorkloads(m.Changes)
}

// drainsForSettings reports whether m is drained because the cluster file changes the settings of its kubelet or
// containerd. The only node of a cluster is not. Nor is a node on which one of the two is down: its pods could not end,
// and the change may be the repair.
func (r *Rollout) drainsForSettings(m *fleet.Machine) bool {
	c := r.Fleet.Cluster
	return m.Node.Role != config.LoadBalancer && runsPods(m) && slices.ContainsFunc(m.Changes, components.ChangesOverlay) &&
		len(c.ControlPlanes())+len(c.Workers())-len(r.Joining) > 1
}

// checkDrains refuses the drains of [Rollout.drainsIfReady] if they would delete pods without a controller.
func (r *Rollout) checkDrains(ctx context.Context) error {
	if !fleet.HasServed(r.Fleet) {
		return nil
	}
	drained := slices.DeleteFunc(slices.Clone(r.Fleet.Machines), func(m *fleet.Machine) bool { return !r.drainsIfReady(m) })
	return GuardBarePods(ctx, r.Fleet, fleet.Names(drained))
}

// GuardBarePods refuses to drain the named nodes if that would delete pods without a controller, unless the cluster file
// allows it.
func GuardBarePods(ctx context.Context, f *fleet.Fleet, names []string) error {
	if len(names) == 0 || f.Cluster.Upgrade.DeleteBarePods {
		return nil
	}
	nodes := map[string]bool{}
	for _, name := range names {
		nodes[name] = true
	}
	return RunChecks(ctx, f, func(ctx context.Context, client *kube.Client, refuse func(name, what, remedy string)) error {
		return refuseBarePods(ctx, client, nodes, refuse)
	})
}

func (r *Rollout) drainOf(m *fleet.Machine) disruption.Drain {
	switch {
	case r.drainsForVersion(m):
		return disruption.DrainAlways
	case r.drainsIfReady(m):
		return disruption.DrainIfReady
	}
	return disruption.NoDrain
}
