package manifests

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
)

// PutAhead applies what changes before the nodes are Ready, since the pod network may be among it. It waits for no workload and deletes nothing:
// Apply does the rest. A mistake in the manifests ends the run here only if no node has a network. Otherwise Apply meets it again, after the
// cluster's own changes.
func (m *Manifests) PutAhead(ctx context.Context) error {
	client, err := m.begin(ctx)
	if client == nil {
		return err
	}
	return m.fleet.Stage("pod-network", func(sink event.Sink) error {
		failed := m.putWithNetwork(ctx, client, sink)
		if failed == nil || ctx.Err() != nil || errors.Is(failed, install.ErrNoNetwork) {
			return failed
		}
		if none, err := client.NoNodeHasNetwork(ctx); err != nil || none {
			return errors.Join(&Error{failed}, err)
		}
		sink.Emit(event.Event{Kind: event.Warning, Message: "your manifests are tried again when the cluster is ready: " + failed.Error()})
		return nil
	})
}

// putWithNetwork leaves the last wave out if no network has come: it would wait for pods that cannot start.
func (m *Manifests) putWithNetwork(ctx context.Context, client *kube.Client, sink event.Sink) error {
	if err := m.put(ctx, client, sink, workloadWave); err != nil {
		return err
	}
	if err := install.RequireNetwork(ctx, m.fleet); err != nil {
		return err
	}
	return m.put(ctx, client, sink, lastWave)
}
