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

// drains reports whether m is drained before its change. A worker is drained for a change of version, because a kubelet
// of another minor version may not take over running pods:
// https://kubernetes.io/releases/version-skew-policy/#kubelet
//
// Any node is drained if the cluster file changes the settings of its kubelet or containerd, unless it is the only node.
func (r *Rollout) drains(m *fleet.Machine) bool {
	c := r.Fleet.Cluster
	if m.Node.Role == config.Worker && r.Change != nil && install.RestartsWorkloads(m.Changes) {
		return true
	}
	return m.Node.Role != config.LoadBalancer && len(c.ControlPlanes())+len(c.Workers())-len(r.Joining) > 1 &&
		slices.ContainsFunc(m.Changes, components.ChangesOverlay)
}

// whileDrained drains m if [Rollout.drains] says so, calls change, and uncordons m. A node that could not be reverted
// stays cordoned. So does one whose change was interrupted: the next run uncordons it.
func (r *Rollout) whileDrained(ctx context.Context, m *fleet.Machine, sink event.Sink, change func() error) error {
	uncordon := func(ctx context.Context) error {
		client, err := r.Fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		return client.Uncordon(ctx, m.Node.Name)
	}
	if r.drains(m) {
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
	if m.Node.Role != config.Worker && !r.drains(m) { // a control plane may be changed while no API server answers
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
