package manifests

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// Objects returns the declared objects.
func (m *Manifests) Objects() (objects []*unstructured.Unstructured) {
	for _, o := range m.objects {
		objects = append(objects, o.Unstructured)
	}
	return objects
}

// Expect names objects that charts create before the manifests are applied. [Manifests.Compare] then takes their
// namespaces and kinds as given.
func (m *Manifests) Expect(objects []*unstructured.Unstructured) { m.expected = objects }

// ApplyPrerequisites applies the changed objects that a chart may need before its pods can start. If the pod network is
// the user's, that includes the workloads. A failure is only a warning, because [Manifests.Apply] tries again.
func (m *Manifests) ApplyPrerequisites(ctx context.Context) error {
	client, err := m.begin(ctx)
	if client == nil {
		return err
	}
	later := func(o usermanifest.Object) bool {
		return m.fleet.Cluster.Network.HasFlannel() && !isPrerequisite(o.Unstructured)
	}
	return m.fleet.RunStage("prerequisites", func(sink event.Sink) error {
		if failed := m.applyExcept(ctx, client, sink, workloadWave, later); failed != nil && ctx.Err() == nil {
			sink.Emit(event.Event{Kind: event.Warning,
				Message: "your manifests are tried again after the charts: " + failed.Error()})
		}
		return ctx.Err()
	})
}

// applyExcept is like applyWaves, but leaves out the objects for which later is true.
func (m *Manifests) applyExcept(
	ctx context.Context, client *kube.Client, sink event.Sink, until int, later func(usermanifest.Object) bool,
) error {
	all := m.changed
	defer func() { m.changed = all }()
	m.changed = slices.DeleteFunc(slices.Clone(all), later)
	return m.applyWaves(ctx, client, sink, until)
}

func isPrerequisite(o *unstructured.Unstructured) bool {
	return wave(o) == firstWave || !isCustom(o) && slices.Contains([]string{"Secret", "ConfigMap", "ServiceAccount",
		"Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "PersistentVolume", "PersistentVolumeClaim",
		"StorageClass", "PriorityClass", "RuntimeClass"}, o.GetKind())
}
