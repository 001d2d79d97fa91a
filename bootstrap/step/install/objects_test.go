package install

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/client/kube"
)

// TestLateOnes: MetalLB's programs come last, and all that they need is there again by then.
func TestLateOnes(t *testing.T) {
	object := func(version, kind, namespace, name string) *unstructured.Unstructured {
		o := new(unstructured.Unstructured)
		o.SetAPIVersion(version)
		o.SetKind(kind)
		o.SetNamespace(namespace)
		o.SetName(name)
		return o
	}
	const ours = components.MetalLBNamespace
	first, workloads := splitLateObjects([]*unstructured.Unstructured{
		object("apps/v1", "Deployment", "kube-system", "coredns"), object("v1", "Namespace", "", "slipway-volumes"), object("apiregistration.k8s.io/v1", "APIService", "", "metrics"),
		object("v1", "Namespace", "", ours), object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "pools"),
		object("apps/v1", "Deployment", ours, "controller"), object("apps/v1", "DaemonSet", ours, "speaker"), object("metallb.io/v1beta1", "IPAddressPool", ours, "public"),
	})
	ids := func(objects []*unstructured.Unstructured) string {
		var out []string
		for _, o := range objects {
			out = append(out, kube.ID(o))
		}
		return strings.Join(out, ", ")
	}
	if diff := cmp.Diff("APIService metrics, Namespace "+ours+", CustomResourceDefinition pools, IPAddressPool "+ours+"/public", ids(first)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff("Deployment "+ours+"/controller, DaemonSet "+ours+"/speaker", ids(workloads)); diff != "" {
		t.Error(diff)
	}
}
