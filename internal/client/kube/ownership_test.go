package kube

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic/fake"
)

func managed(by ...metav1.ManagedFieldsEntry) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": map[string]any{
		"name": "coredns", "resourceVersion": "7", "annotations": map[string]any{"deployment.kubernetes.io/revision": "3", "theirs": "x"},
	}, "spec": map[string]any{"paused": true}}}
	o.SetManagedFields(by)
	return o
}

// TestForeign: what Slipway has applied once is its own, whoever else writes there.
func TestForeign(t *testing.T) {
	kubeadm := metav1.ManagedFieldsEntry{Manager: "kubeadm", Operation: metav1.ManagedFieldsOperationUpdate}
	byHand := metav1.ManagedFieldsEntry{Manager: FieldManager, Operation: metav1.ManagedFieldsOperationUpdate}
	applied := metav1.ManagedFieldsEntry{Manager: FieldManager, Operation: metav1.ManagedFieldsOperationApply}
	if !foreign(managed(kubeadm)) || !foreign(managed(byHand)) || foreign(managed(kubeadm, applied)) {
		t.Error("taken for the other")
	}
}

// TestOwners: people and tools give up what they wrote, controllers and statuses stay.
func TestOwners(t *testing.T) {
	entry := func(manager, subresource string) metav1.ManagedFieldsEntry {
		return metav1.ManagedFieldsEntry{Manager: manager, Operation: metav1.ManagedFieldsOperationUpdate, Subresource: subresource}
	}
	got := owners(managed(entry("kubeadm", ""), entry("kubectl-edit", ""), entry("kube-controller-manager", ""), entry("kubelet", "status"),
		metav1.ManagedFieldsEntry{Manager: "argocd", Operation: metav1.ManagedFieldsOperationApply}))
	if d := cmp.Diff(sets.New("kubeadm", "kubectl-edit"), got); d != "" {
		t.Error(d)
	}
}

// TestReplacement: what a plan shows is Slipway's object, with what a controller counts by.
func TestReplacement(t *testing.T) {
	ours := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": map[string]any{"name": "coredns"}, "spec": map[string]any{"replicas": int64(2)}}}
	got := replacement(managed(), ours)
	want := map[string]any{"apiVersion": "apps/v1", "kind": "Deployment", "spec": map[string]any{"replicas": int64(2)},
		"metadata": map[string]any{"name": "coredns", "resourceVersion": "7", "annotations": map[string]any{"deployment.kubernetes.io/revision": "3"}}}
	if d := cmp.Diff(want, got.Object); d != "" {
		t.Error(d)
	}
	if ours.GetResourceVersion() != "" {
		t.Error("the object itself has changed")
	}
}

// TestTakeOwnershipContinues checks that an object with no fields to transfer does not end the transfer for the others.
func TestTakeOwnershipContinues(t *testing.T) {
	first, second := managed(), managed(metav1.ManagedFieldsEntry{
		Manager: "kubeadm", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "apps/v1",
		FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(`{"f:spec":{"f:paused":{}}}`),
	})
	first.SetName("a")
	second.SetName("b")
	objects := []*unstructured.Unstructured{first, second}
	c := &Client{dynamic: fake.NewSimpleDynamicClient(runtime.NewScheme(), first, second)}
	if err := c.TakeOwnership(t.Context(), objects); err != nil {
		t.Fatal(err)
	}
	left, err := c.ListForeign(t.Context(), objects[1:])
	if err != nil || len(left) != 0 {
		t.Errorf("%d objects still belong to kubeadm, error %v", len(left), err)
	}
}
