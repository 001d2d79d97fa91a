package undelete

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
)

// reports is a backup with that many custom resources, as kubectl apply leaves them.
type reports int

func (reports) Resources(context.Context) ([]kube.StoredResource, error) {
	resource := schema.GroupResource{Group: "example.com", Resource: "reports"}
	return []kube.StoredResource{{GroupResource: resource, Versions: []string{"v1"}, Kind: "Report", Namespaced: true}}, nil
}

func (n reports) EachMetadata(ctx context.Context, r schema.GroupVersionResource, _ string, visit func(metav1.Object)) error {
	return n.EachObject(ctx, r, "", func(o *unstructured.Unstructured) error {
		visit(o)
		return nil
	})
}

func (n reports) EachObject(ctx context.Context, r schema.GroupVersionResource, _ string, do func(*unstructured.Unstructured) error) error {
	for i := range int(n) {
		o, err := n.Object(ctx, r, "shop", "report-"+strconv.Itoa(i))
		if err == nil {
			err = do(o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (reports) Object(_ context.Context, _ schema.GroupVersionResource, namespace, name string) (*unstructured.Unstructured, error) {
	const report = `{"apiVersion": "example.com/v1", "kind": "Report", "spec": {"text": %[3]q}, "metadata": {
		"namespace": %[1]q, "name": %[2]q, "uid": "6f0c1a52-3c1b-4d0e-9a57-0c6a1b2c3d4e", "creationTimestamp": "2026-01-01T00:00:00Z",
		"labels": {"app": "shop"}, "finalizers": ["example.com/archive"],
		"annotations": {"kubectl.kubernetes.io/last-applied-configuration": %[3]q},
		"managedFields": [{"manager": "kubectl", "operation": "Apply", "fieldsV1": {"f:spec": {"f:text": {}}}}]}}`
	o := new(unstructured.Unstructured)
	return o, o.UnmarshalJSON(fmt.Appendf(nil, report, namespace, name, strings.Repeat("long ", 200)))
}

// undeleteAll brings back all of a backup, and passes each write to seen.
func undeleteAll(t testing.TB, backup reports, seen func(method, body string)) *Plan {
	t.Helper()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // a part would fail below
		seen(r.Method, string(body))
		if w.Header().Set("Content-Type", "application/json"); r.Method == http.MethodPatch {
			body = json.RawMessage(`{"apiVersion": "example.com/v1", "kind": "Report"}`)
		}
		_, _ = w.Write(body)
	}))
	defer api.Close()
	client, err := kube.ConnectWithConfig(&rest.Config{Host: api.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	past, live, err := Comparison{Before: backup, After: reports(0), Sink: event.Discard}.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	p, err := NewPlan(past, live, Selection{}, Options{})
	if err == nil {
		err = p.Apply(t.Context(), client, event.Discard)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestSummaryComesBackWhole(t *testing.T) {
	var written sync.Map
	undeleteAll(t, 1, func(method, body string) { written.Store(method, body) })
	for method, parts := range map[string][]string{
		http.MethodPost:  {`"text":"long`, "example.com/archive", "last-applied-configuration", unfinished},
		http.MethodPatch: {`"f:text"`},
	} {
		body, _ := written.Load(method)
		for _, part := range parts {
			if !strings.Contains(fmt.Sprint(body), part) {
				t.Errorf("the %s lacks %s: %v", method, part, body)
			}
		}
	}
}

// BenchmarkUndelete reports what an undelete holds for each object when it ends.
func BenchmarkUndelete(b *testing.B) {
	const objects = 10_000
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	var p *Plan
	for b.Loop() {
		p = undeleteAll(b, objects, func(string, string) {})
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/float64(len(p.steps)), "held-B/object")
}
