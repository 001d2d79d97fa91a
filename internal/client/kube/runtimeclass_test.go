package kube

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"
)

// TestFormerRuntimes: a class goes when its block has left the file, and never one that users or their add-ons have made.
func TestFormerRuntimes(t *testing.T) {
	class := func(name, manager string) *unstructured.Unstructured {
		o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "handler": name}}
		o.SetName(name)
		o.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: manager, Operation: metav1.ManagedFieldsOperationApply}})
		return o
	}
	c := &Client{dynamic: fake.NewSimpleDynamicClient(scheme.Scheme, class("nvidia", FieldManager), class("gvisor", FieldManager), class("kata", "helm"))}
	others := class("", FieldManager)
	others.Object["except"] = []any{"nvidia"}
	got, err := c.retired(t.Context(), []*unstructured.Unstructured{others})
	if err != nil || len(got) != 1 || ID(got[0]) != "RuntimeClass gvisor" {
		t.Errorf("%v, %v", got, err)
	}
}
