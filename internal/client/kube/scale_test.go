package kube

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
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
