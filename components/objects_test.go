package components

import (
	"reflect"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// TestOwns: whatever Slipway puts into the API is its own, which is known before there is a bundle or a certificate. Other objects are the user's.
func TestOwns(t *testing.T) {
	for _, name := range cases() {
		in := load(t, name)
		owns, err := (&Input{Cluster: in.Cluster}).ManagedObjectFilter()
		if err != nil {
			t.Fatal(err)
		}
		former := formerObjects() // deleted only where Slipway has applied them, so their names are free
		all := slices.DeleteFunc(in.RetiredObjects(), func(o *unstructured.Unstructured) bool {
			return slices.ContainsFunc(former, func(f *unstructured.Unstructured) bool { return reflect.DeepEqual(f, o) })
		})
		for _, list := range []func() ([]*unstructured.Unstructured, error){in.Objects, in.JoinObjects} {
			objects, err := list()
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, objects...)
		}
		for _, o := range all {
			if !owns(o) {
				t.Errorf("%s: %s %s/%s would be the user's", name, o.GetKind(), o.GetNamespace(), o.GetName())
			}
		}
		other := object("storage.k8s.io/v1", "StorageClass", "", "fast")
		for _, o := range []*unstructured.Unstructured{
			other, object("apps/v1", "Deployment", "web", "coredns"), object("v1", "ConfigMap", "kube-system", "mine"), object("v1", "Namespace", "", "web"),
			object("v1", "Namespace", "", "kube-prometheus-stack"), object("rbac.authorization.k8s.io/v1", "ClusterRole", "", "flannel"),
			object("rbac.authorization.k8s.io/v1", "ClusterRole", "", "system:other"), object("v1", "ConfigMap", "web", "slipway"),
			object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", "ipaddresspools.metallb.io"), // of a MetalLB that the user installs
		} {
			if owns(o) {
				t.Errorf("%s: %s %s/%s is not the user's", name, o.GetKind(), o.GetNamespace(), o.GetName())
			}
		}
	}
}
