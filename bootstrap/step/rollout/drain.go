package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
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

// whileDrained drains m if [Rollout.drains] says so, calls change, and uncordons m. A node that could not be reverted
// stays cordoned. So does one whose change was interrupted: the next run uncordons it.
func (r *Rollout) whileDrained(
	ctx context.Context, m *fleet.Machine, gate *install.HealthGate, sink event.Sink, change func() error,
) error {
	uncordon := func(ctx context.Context) error {
		client, err := r.Fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		return client.Uncordon(ctx, m.Node.Name)
	}
	drained := r.drainsForVersion(m) || r.drainsIfReady(m) && gate.WasReady()
	if drained {
		client, err := r.Fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		if err := client.Cordon(ctx, m.Node.Name); err != nil {
			return err
		}
		if err := drain(ctx, r.Fleet, client, m.Node.Name, sink); err != nil {
			return errors.Join(err, uncordon(context.WithoutCancel(ctx)))
		}
	}
	err := change()
	if failed, ok := errors.AsType[*NodeError](err); ctx.Err() != nil || ok && !failed.Reverted() {
		return err
	}
	if m.Node.Role != config.Worker && !drained { // a control plane may be changed while no API server answers
		return err
	}
	return errors.Join(err, uncordon(ctx))
}

// drain evicts the pods of a node, with the kubelet's credentials if it is a worker that upgrades itself.
func drain(ctx context.Context, f *fleet.Fleet, client *kube.Client, name string, sink event.Sink) error {
	if f.KubeletAPI == nil {
		return client.Drain(ctx, name, f.Cluster.Upgrade.DrainTimeout)
	}
	return client.DrainSelf(ctx, name, f.Cluster.Upgrade.DrainTimeout, func(left []string) {
		sink.Emit(event.Event{Kind: event.Waiting, Subject: "drain",
			Message: fmt.Sprintf("%d pods are still here, such as %s", len(left), left[0])})
	})
}
