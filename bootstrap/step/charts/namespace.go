package charts

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/client/kube"
)

// Helm marks the objects of a release with these annotations.
const nameAnnotation, namespaceAnnotation = "meta.helm.sh/release-name", "meta.helm.sh/release-namespace"

// namespace returns the Namespace to create for r. If the chart has that object too, it is marked as the release's, or
// Helm would refuse it.
func (r *release) namespace() *corev1.Namespace {
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: r.Namespace}}
	if r.rendersNamespace() {
		namespace.Labels = map[string]string{"app.kubernetes.io/managed-by": "Helm"}
		namespace.Annotations = map[string]string{nameAnnotation: r.Name, namespaceAnnotation: r.Namespace}
	}
	return namespace
}

func newNamespace(name string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": name},
	}}
}

// rendersNamespace reports whether the release's namespace is one of the chart's objects.
func (r *release) rendersNamespace() bool {
	return r.change != nil && len(without([]*unstructured.Unstructured{newNamespace(r.Namespace)}, r.change.after.Objects)) == 0
}

// lacksNamespace reports whether neither the cluster nor the chart has r's namespace. client is nil if there is no cluster
// yet.
func lacksNamespace(ctx context.Context, client *kube.Client, r *release) (bool, error) {
	if r.rendersNamespace() || r.Namespace == metav1.NamespaceSystem || r.Namespace == metav1.NamespaceDefault {
		return false, nil
	}
	if client == nil {
		return true, nil
	}
	_, err := client.Typed.CoreV1().Namespaces().Get(ctx, r.Namespace, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	return false, err
}
