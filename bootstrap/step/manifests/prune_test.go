package manifests

import (
	"errors"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

func object(version, kind, namespace, name string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	o.SetAPIVersion(version)
	o.SetKind(kind)
	o.SetNamespace(namespace)
	o.SetName(name)
	o.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: kube.ManifestFieldManager, Operation: metav1.ManagedFieldsOperationApply}})
	return o
}

// TestWhatStays: an object that left the manifests stays if somebody else has it now, or if objects that are still declared need it.
func TestWhatStays(t *testing.T) {
	definition := func(kind string) *unstructured.Unstructured {
		o := object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "x")
		o.Object["spec"] = map[string]any{"group": "example.com", "names": map[string]any{"kind": kind}}
		return o
	}
	owned := object("v1", "ConfigMap", "web", "a")
	yes := true
	owned.SetOwnerReferences([]metav1.OwnerReference{{Kind: "App", Name: "shop", Controller: &yes}})
	taken := object("v1", "ConfigMap", "web", "a")
	taken.SetManagedFields(append(taken.GetManagedFields(), metav1.ManagedFieldsEntry{Manager: "flux", Operation: metav1.ManagedFieldsOperationApply}))
	m := &Manifests{objects: []usermanifest.Object{{Unstructured: object("example.com/v2", "Order", "web", "first"), Place: usermanifest.Place{File: "shop.yaml"}}}}
	m.ShareWithCharts(nil, func() ([]*unstructured.Unstructured, error) {
		return []*unstructured.Unstructured{object("v1", "Namespace", "", "db"), object("example.com/v1", "Database", "data", "a")}, nil
	})
	for _, c := range []struct {
		o    *unstructured.Unstructured
		want string
	}{
		{object("v1", "ConfigMap", "web", "a"), ""},
		{owned, "App shop owns it"},
		{taken, "flux has applied it, too"},
		{object("v1", "Namespace", "", "web"), "Order first in shop.yaml needs it"},
		{object("v1", "Namespace", "", "other"), ""},
		{definition("Order"), "Order first in shop.yaml needs it"},
		{definition("Other"), ""},
		{object("v1", "Namespace", "", "db"), "a chart needs it"},
		{object("v1", "Namespace", "", "data"), "a chart needs it"},
		{definition("Database"), "a chart needs it"},
	} {
		if got := m.whyKept(c.o); got != c.want {
			t.Errorf("%s: %q, want %q", kube.ID(c.o), got, c.want)
		}
	}
	m.ShareWithCharts(nil, func() ([]*unstructured.Unstructured, error) { return nil, errors.New("damaged") })
	if m.whyKept(definition("Other")) == "" {
		t.Error("a CRD is deleted although the charts cannot be read")
	}
}

// TestHandedOverWithNamespace: what another tool has taken over does not go with its namespace or its definition.
func TestHandedOverWithNamespace(t *testing.T) {
	definition := object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "apps.argoproj.io")
	definition.Object["spec"] = map[string]any{"group": "argoproj.io", "names": map[string]any{"kind": "Application"}}
	left := []removedObject{
		{Unstructured: object("v1", "Namespace", "", "argocd")}, {Unstructured: definition}, {Unstructured: object("v1", "Namespace", "", "web")},
		{Unstructured: object("v1", "Secret", "web", "a")}, {Unstructured: object("argoproj.io/v1alpha1", "Application", "argocd", "argocd"), whyKept: "argocd has applied it, too"},
	}
	(&ownership{handOver: map[string]bool{"argocd": true}}).keepNeeded(left)
	for i, want := range []bool{true, true, false, false, true} {
		if got := left[i].whyKept != ""; got != want {
			t.Errorf("%s stays: %t, want %t", kube.ID(left[i].Unstructured), got, want)
		}
	}
}

// TestDeletions: an operator is asked about every object that is deleted, of whatever kind.
func TestDeletions(t *testing.T) {
	m := &Manifests{removed: []removedObject{
		{Unstructured: object("apps/v1", "Deployment", "web", "a")}, {Unstructured: object("v1", "Secret", "web", "a")},
		{Unstructured: object("v1", "Namespace", "", "kept"), whyKept: "others need it"},
		{Unstructured: object("v1", "Namespace", "", "web")},
	}}
	const want = "Deployment web/a, Secret web/a, Namespace web"
	if got := strings.Join(m.Deletions(), ", "); got != want {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestWaves(t *testing.T) {
	for _, c := range []struct {
		version, kind string
		want          int
	}{
		{"v1", "Namespace", 0}, {"apiextensions.k8s.io/v1", "CustomResourceDefinition", 0}, {"apps/v1", "Deployment", 1}, {"v1", "Secret", 1},
		{"cert-manager.io/v1", "Issuer", 2}, {"admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", 2},
	} {
		if got := wave(object(c.version, c.kind, "", "a")); got != c.want {
			t.Errorf("%s: %d, want %d", c.kind, got, c.want)
		}
	}
}
