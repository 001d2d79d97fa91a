package manifests

import (
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// ApplyEarly applies the changed objects before the nodes are Ready, because the pod network may be among them. It
// waits for no workload and deletes nothing; [Manifests.Apply] does the rest. An invalid manifest is an error here only
// if no node has a network. Otherwise it is a warning.
func (m *Manifests) ApplyEarly(ctx context.Context) error {
	client, err := m.begin(ctx)
	if client == nil {
		return err
	}
	return m.fleet.RunStage("pod-network", func(sink event.Sink) error {
		failed := m.putWithNetwork(ctx, client, sink)
		if failed == nil || ctx.Err() != nil || errors.Is(failed, install.ErrNoNetwork) {
			return failed
		}
		if none, err := client.NoNodeHasNetwork(ctx); err != nil || none {
			return errors.Join(&Error{failed}, err)
		}
		sink.Emit(event.Event{Kind: event.Warning,
			Message: "your manifests are tried again when the cluster is ready: " + failed.Error()})
		return nil
	})
}

// putWithNetwork applies the changed objects. It omits the last wave if there is still no pod network, because that
// wave needs running pods.
func (m *Manifests) putWithNetwork(ctx context.Context, client *kube.Client, sink event.Sink) error {
	if err := m.applyWaves(ctx, client, sink, workloadWave); err != nil {
		return err
	}
	if err := install.RequireNetwork(ctx, m.fleet); err != nil {
		return err
	}
	return m.applyExcept(ctx, client, sink, lastWave, func(o usermanifest.Object) bool { // a later chart defines its kind
		served, err := client.DefaultNamespace(o.Unstructured)
		return err == nil && !served && slices.ContainsFunc(m.expected, func(d *unstructured.Unstructured) bool {
			return isDefinition(d) && needs(o.Unstructured, d)
		})
	})
}
