package rollout

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
)

// rollBatch changes one batch of workers in parallel. first says that no batch came before it in this run.
func (r *Rollout) rollBatch(ctx context.Context, batch []*fleet.Machine, first bool) error {
	client, err := r.Fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	// An interrupted change of version may have left other workers cordoned. The pods of this batch need them.
	if first && r.Change != nil {
		if err := client.UncordonExcept(ctx, fleet.Names(batch)...); err != nil {
			return err
		}
	}
	registered, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	fleet.SkipDisconnected(r.Fleet)
	// A worker that dies of its change is not skipped, or the next batch would get that change, too.
	return r.Fleet.RunParallelStageStrict("workers", batch, func(m *fleet.Machine, sink event.Sink) error {
		if !registered[m.Node.Name] { // it has no Node to drain or to check
			return m.Agent.Converge(ctx, m.State, sink)
		}
		return r.RollWorker(ctx, m, sink)
	})
}

// RollWorker changes one worker to m.State. If m fails its health gate, it reverts m and returns a [*NodeError]. For
// a change of version it drains the node first, because a kubelet of another minor version may not take over running
// pods: https://kubernetes.io/releases/version-skew-policy/#kubelet
func (r *Rollout) RollWorker(ctx context.Context, m *fleet.Machine, sink event.Sink) (err error) {
	client, err := r.Fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	gate, err := newGate(ctx, r, m, sink)
	if err != nil {
		return err
	}
	if r.Change != nil && install.RestartsWorkloads(m.Changes) {
		if err := client.Cordon(ctx, m.Node.Name); err != nil {
			return err
		}
		if err := drain(ctx, r.Fleet, client, m.Node.Name, sink); err != nil {
			return errors.Join(err, client.Uncordon(context.WithoutCancel(ctx), m.Node.Name))
		}
	}
	err = m.Agent.Converge(ctx, install.Partial(m.State), sink)
	if err == nil {
		err = r.pass(ctx, gate, m, sink)
	}
	err = commitOrRevert(ctx, r.Fleet, m, sink, err)
	if ctx.Err() != nil { // the next run uncordons it
		return err
	}
	if failed, ok := errors.AsType[*NodeError](err); ok && !failed.Reverted() { // it is broken, and stays cordoned
		return err
	}
	return errors.Join(err, client.Uncordon(ctx, m.Node.Name))
}

// drain evicts the pods of a worker, with the kubelet's credentials if the worker upgrades itself.
func drain(ctx context.Context, f *fleet.Fleet, client *kube.Client, name string, sink event.Sink) error {
	if f.KubeletAPI == nil {
		return client.Drain(ctx, name, f.Cluster.Upgrade.DrainTimeout)
	}
	return client.DrainSelf(ctx, name, f.Cluster.Upgrade.DrainTimeout, func(left []string) {
		sink.Emit(event.Event{Kind: event.Waiting, Subject: "drain",
			Message: fmt.Sprintf("%d pods are still here, such as %s", len(left), left[0])})
	})
}
