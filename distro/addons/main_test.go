package main

import (
	"net/url"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/tools/metrics"
)

// CoreDNS serves the default registry, and its Kubernetes plugin has registered its metrics there.
func TestRequestsAreCountedInCoreDNSsMetrics(t *testing.T) {
	countRequests()
	metrics.RequestResult.Increment(t.Context(), "200", "GET", "10.0.0.1")
	metrics.RequestLatency.Observe(t.Context(), "GET", url.URL{Host: "10.0.0.1"}, time.Second)
	metrics.RateLimiterLatency.Observe(t.Context(), "GET", url.URL{Host: "10.0.0.1"}, time.Second)
	families, err := prometheus.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]bool{}
	for _, f := range families {
		counted[f.GetName()] = true
	}
	for _, name := range []string{"requests_total", "request_duration_seconds", "rate_limiter_duration_seconds"} {
		if name = "coredns_kubernetes_rest_client_" + name; !counted[name] {
			t.Errorf("%s is empty", name)
		}
	}
}
