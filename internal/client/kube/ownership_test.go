package kube

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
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

func declared(entries ...metav1.ManagedFieldsEntry) *unstructured.Unstructured {
	o := object("Deployment", "web", "shop")
	o.SetManagedFields(entries)
	return o
}

func entry(manager string, operation metav1.ManagedFieldsOperationType, fields string) metav1.ManagedFieldsEntry {
	e := metav1.ManagedFieldsEntry{Manager: manager, Operation: operation, FieldsV1: &metav1.FieldsV1{}}
	if err := e.FieldsV1.UnmarshalJSON([]byte(fields)); err != nil {
		panic(err)
	}
	return e
}

// TestAppliers: whoever applies an object from a file or a chart declares it; whoever scales or edits it does not.
func TestAppliers(t *testing.T) {
	const apply, update = metav1.ManagedFieldsOperationApply, metav1.ManagedFieldsOperationUpdate
	ours := entry(ManifestFieldManager, apply, `{"f:spec":{}}`)
	status := entry("controller", apply, `{"f:status":{}}`)
	status.Subresource = "status"
	for name, c := range map[string]struct {
		entries          []metav1.ManagedFieldsEntry
		appliers, handed []string
	}{
		"ours":           {[]metav1.ManagedFieldsEntry{ours, status, entry("kubectl-edit", update, `{"f:spec":{"f:replicas":{}}}`)}, []string{ManifestFieldManager}, nil},
		"Flux":           {[]metav1.ManagedFieldsEntry{ours, entry("kustomize-controller", apply, `{"f:spec":{}}`)}, []string{ManifestFieldManager, "kustomize-controller"}, []string{"kustomize-controller"}},
		"Argo CD":        {[]metav1.ManagedFieldsEntry{ours, entry("argocd-controller", update, `{"f:metadata":{"f:annotations":{"f:kubectl.kubernetes.io/last-applied-configuration":{}}}}`)}, []string{ManifestFieldManager, "argocd-controller"}, []string{"argocd-controller"}},
		"Helm":           {[]metav1.ManagedFieldsEntry{entry("helm", update, `{"f:metadata":{"f:annotations":{"f:meta.helm.sh/release-name":{}}}}`)}, []string{"helm"}, nil},
		"collected role": {[]metav1.ManagedFieldsEntry{ours, entry("clusterrole-aggregation-controller", apply, `{"f:rules":{}}`)}, []string{ManifestFieldManager}, nil},
		"kubectl before": {[]metav1.ManagedFieldsEntry{entry(kubectlManager, update, `{"f:metadata":{"f:annotations":{"f:kubectl.kubernetes.io/last-applied-configuration":{}}}}`), ours}, []string{kubectlManager, ManifestFieldManager}, nil},
	} {
		o := declared(c.entries...)
		if got := Appliers(o); !slices.Equal(got, c.appliers) {
			t.Errorf("%s: appliers %q, want %q", name, got, c.appliers)
		}
		if got := CoAppliers(o); !slices.Equal(got, c.handed) {
			t.Errorf("%s: handed over to %q, want %q", name, got, c.handed)
		}
	}
}

// TestConflicting: a tool that applies other fields of an object does not keep its manifest from being followed.
func TestConflicting(t *testing.T) {
	err := fmt.Errorf("apply: %w", apierrors.NewApplyConflict([]metav1.StatusCause{
		{Type: metav1.CauseTypeFieldManagerConflict, Message: `conflict with "argocd-controller" using apps/v1 at 2026-01-02T03:04:05Z`, Field: ".spec.replicas"},
		{Type: metav1.CauseTypeFieldManagerConflict, Message: `conflict with "kubectl-edit" using apps/v1`, Field: ".spec.replicas"},
	}, "2 conflicts"))
	if got := conflicting(err, []string{"argocd-controller", "argocd", "injector"}); !slices.Equal(got, []string{"argocd-controller"}) {
		t.Errorf("got %q", got)
	}
	if got := conflicting(nil, []string{"injector"}); len(got) > 0 {
		t.Errorf("without a conflict: %q", got)
	}
}

// TestSecretsAreHidden: people see which values change, and no value.
func TestSecretsAreHidden(t *testing.T) {
	secret := func(password string) *unstructured.Unstructured {
		o := object("Secret", "web", "login")
		o.SetAPIVersion("v1")
		o.SetAnnotations(map[string]string{"kubectl.kubernetes.io/last-applied-configuration": password, "a": "b"})
		o.Object["data"] = map[string]any{"password": password, "user": "shop"}
		return o
	}
	before, after, err := renderDiff(secret("hunter2"), secret("hunter3"))
	if err != nil {
		t.Fatal(err)
	}
	if all := before + after; strings.Contains(all, "hunter") || strings.Contains(all, "shop") || !strings.Contains(all, "a: b") {
		t.Errorf("got\n%s\n%s", before, after)
	}
	if !strings.Contains(before, "password: (hidden)\n") || !strings.Contains(after, "password: (hidden, another value)\n") || !strings.Contains(after, "user: (hidden)\n") {
		t.Errorf("got\n%s\n%s", before, after)
	}
	created, _, err := renderDiff(secret("hunter2"), nil)
	if err != nil || strings.Contains(created, "hunter2") {
		t.Errorf("%v\n%s", err, created)
	}
}
