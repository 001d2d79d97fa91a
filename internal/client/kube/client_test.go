package kube

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

func TestClockSkew(t *testing.T) {
	for _, want := range []time.Duration{-3 * time.Hour, 0, 3 * time.Hour} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", time.Now().Add(want).UTC().Format(http.TimeFormat))
		}))
		t.Cleanup(server.Close)
		client, err := ConnectWithConfig(&rest.Config{Host: server.URL})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := client.ClockSkew(t.Context()); err != nil || got.Round(time.Hour) != want {
			t.Errorf("got %v, %v; want %v", got, err, want)
		}
	}
}

func TestProxyNeedsItsToken(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer own" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer api.Close()
	client, err := ConnectWithConfig(&rest.Config{Host: api.URL, BearerToken: "own"})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	stop, err := client.StartProxy(path)
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil {
		t.Fatal(err)
	}
	ask := func(token string) error {
		config := rest.CopyConfig(config)
		config.BearerToken = token
		other, err := ConnectWithConfig(config)
		if err != nil {
			t.Fatal(err)
		}
		return other.CheckReady(t.Context())
	}
	if err := ask(config.BearerToken); err != nil {
		t.Error(err)
	}
	if ask("") == nil || ask("guessed") == nil {
		t.Error("it serves without its token")
	}
	if err := stop(); err != nil || ask(config.BearerToken) == nil {
		t.Errorf("it has not stopped: %v", err)
	}
}
