package kube

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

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
