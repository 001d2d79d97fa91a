package kube

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"k8s.io/client-go/rest"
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
