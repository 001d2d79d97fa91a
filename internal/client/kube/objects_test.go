package kube

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/rest"
)

func TestReadScale(t *testing.T) {
	const api = "/apis/db.example.com/v1"
	answers := map[string]string{
		api: `{"resources": [{"name": "caches/status", "kind": "Cache"}, {"name": "caches", "kind": "Cache"},
			{"name": "dbs", "kind": "DB", "namespaced": true}, {"name": "dbs/scale", "kind": "Scale"}]}`,
		api + "/caches/a":                    `{"kind": "Cache"}`,
		api + "/caches/leaving":              `{"kind": "Cache", "metadata": {"deletionTimestamp": "2020-01-01T00:00:00Z"}}`,
		api + "/namespaces/shop/dbs/a":       `{"kind": "DB"}`,
		api + "/namespaces/shop/dbs/a/scale": `{"kind": "Scale", "spec": {"replicas": 3}}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answers[r.URL.Path] == "" {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, answers[r.URL.Path])
	}))
	defer server.Close()
	client, err := ConnectWithConfig(&rest.Config{Host: server.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		kind, name string
		want       int
	}{{"DB", "a", 3}, {"Cache", "a", -1}, {"Cache", "leaving", 0}, {"DB", "gone", 0}} {
		got, err := client.ReadScale(t.Context(), schema.FromAPIVersionAndKind("db.example.com/v1", c.kind), "shop", c.name)
		if got != c.want || (c.name == "gone") != apierrors.IsNotFound(err) || c.name != "gone" && err != nil {
			t.Errorf("%s %s: %d, %v", c.kind, c.name, got, err)
		}
	}
}

// TestRetired: what users have made stays, also where it has the name of something that is retired. What is being deleted is no change any more.
func TestRetired(t *testing.T) {
	pool := func(name, manager string) *unstructured.Unstructured {
		o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool"}}
		o.SetNamespace("ours")
		o.SetName(name)
		o.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: manager, Operation: metav1.ManagedFieldsOperationApply}})
		return o
	}
	kind := func(name, by string) *unstructured.Unstructured {
		o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}}
		o.SetName(name)
		o.SetLabels(map[string]string{"by": by, "more": "there"})
		return o
	}
	going := kind("c", "slipway")
	going.SetDeletionTimestamp(&metav1.Time{Time: time.Unix(1, 0)})
	client := &Client{dynamic: fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(),
		map[schema.GroupVersionResource]string{
			{Group: "metallb.io", Version: "v1beta1", Resource: "ipaddresspools"}:                 "IPAddressPoolList",
			{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}: "CustomResourceDefinitionList",
		},
		pool("declared", FieldManager), pool("left", FieldManager), pool("by-hand", "kubectl"), kind("a", "slipway"), kind("b", "helm"), going)}

	others := pool("", FieldManager)
	others.Object["except"] = []any{"declared"}
	a, b := kind("a", "slipway"), kind("b", "slipway")
	a.SetLabels(map[string]string{"by": "slipway"})
	b.SetLabels(map[string]string{"by": "slipway"})
	retired := []*unstructured.Unstructured{others, a, b, kind("c", "slipway")}
	changes, err := client.DiffRetired(t.Context(), retired)
	if err != nil {
		t.Fatal(err)
	}
	var told []string
	for _, c := range changes {
		told = append(told, c.ID)
	}
	slices.Sort(told)
	if diff := cmp.Diff([]string{"CustomResourceDefinition a", "IPAddressPool ours/left"}, told); diff != "" {
		t.Error(diff)
	}
	if err := client.DeleteRetired(t.Context(), retired); err != nil {
		t.Fatal(err)
	}
	if changes, err := client.DiffRetired(t.Context(), retired); len(changes) > 0 || err != nil {
		t.Errorf("afterwards: %v, %v", changes, err)
	}
	if live, err := client.existing(t.Context(), []*unstructured.Unstructured{pool("declared", ""), pool("by-hand", ""), b}); len(live) != 3 || err != nil {
		t.Errorf("%d of three stay, %v", len(live), err)
	}
}
