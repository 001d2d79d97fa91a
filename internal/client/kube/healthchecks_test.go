package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
)

func TestCheckKubelet(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/nodes/{node}/proxy/healthz", func(w http.ResponseWriter, r *http.Request) {
		switch r.PathValue("node") {
		case "closed":
			http.Error(w, `{"kind": "Status", "message": "connection refused"}`, http.StatusServiceUnavailable)
		case "redirects":
			http.Redirect(w, r, "/api/v1/nodes/healthy/proxy/healthz", http.StatusFound)
		case "endless":
			for w.WriteHeader(http.StatusInternalServerError); r.Context().Err() == nil; {
				fmt.Fprint(w, "more")
			}
		}
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	client, err := ConnectWithConfig(&rest.Config{Host: server.URL})
	if err != nil {
		t.Fatal(err)
	}
	for node, want := range map[string]string{"healthy": "<nil>", "closed": "connection refused", "redirects": "302", "endless": "500"} {
		if got := fmt.Sprint(client.CheckKubelet(t.Context(), node)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %.80s, want %s", node, got, want)
		}
	}
}

func TestKnowsStaticPods(t *testing.T) {
	pod := func(name, source string, phase corev1.PodPhase) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name, Annotations: map[string]string{"kubernetes.io/config.source": source}}, Status: corev1.PodStatus{Phase: phase}}
	}
	for name, test := range map[string]struct {
		pods []corev1.Pod
		want string
	}{
		"all":          {[]corev1.Pod{pod("etcd", "file", corev1.PodRunning), pod("web", "api", corev1.PodPending)}, ""},
		"one is new":   {[]corev1.Pod{pod("etcd", "file", corev1.PodRunning), pod("api", "file", corev1.PodPending)}, `"api"`},
		"none is read": {[]corev1.Pod{pod("web", "api", corev1.PodRunning)}, "not read"},
	} {
		err := knowsStaticPods(test.pods)
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
	}
}

// TestProbe: each is a Service of its own, with those servers behind it, and nothing is left of it.
func TestProbe(t *testing.T) {
	typed := fake.NewClientset()
	c := &Client{Typed: typed}
	for range 2 { // the second after a run that was cut off
		if _, err := c.CreateProbeService(t.Context(), "probe", 6443, netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("10.0.0.12")); err != nil {
			t.Fatal(err)
		}
	}
	slice, err := typed.DiscoveryV1().EndpointSlices(metav1.NamespaceSystem).Get(t.Context(), "probe", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if len(slice.Endpoints) != 2 || slice.Endpoints[1].Addresses[0] != "10.0.0.12" || *slice.Ports[0].Port != 6443 || slice.Labels["kubernetes.io/service-name"] != "probe" {
		t.Errorf("%+v", slice)
	}
	for range 2 { // also where there is none
		if err := c.DeleteProbeService(t.Context(), "probe"); err != nil {
			t.Fatal(err)
		}
	}
	services, err := typed.CoreV1().Services(metav1.NamespaceSystem).List(t.Context(), metav1.ListOptions{})
	if err != nil || len(services.Items) != 0 {
		t.Errorf("%v, %+v", err, services)
	}
	if _, err := c.CreateProbeService(t.Context(), "probe", 6443); err == nil {
		t.Error("a probe without a server")
	}
}
