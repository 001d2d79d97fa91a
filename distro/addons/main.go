// Command addons is CoreDNS, metrics-server, the provisioner of local volumes and MetalLB in one file. The name by which it is called (a symlink) selects
// one; without a known name it is CoreDNS. All are mostly Kubernetes' client, so one file is much smaller than several.
package main

import (
	"context"
	"errors"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/coredns/coredns/coremain"
	"github.com/coredns/coredns/plugin"
	"github.com/prometheus/client_golang/prometheus"
	upstream "go.universe.tf/metallb/slipway"
	"k8s.io/client-go/tools/metrics"
	"k8s.io/component-base/logs"
	"sigs.k8s.io/metrics-server/cmd/metrics-server/app"
)

func main() {
	switch filepath.Base(os.Args[0]) {
	case "metrics-server":
		os.Exit(metricsServer())
	case "local-path-provisioner":
		go keepVolumes()
		upstream.Run("github.com/rancher/local-path-provisioner")
	case "local-path-helper", "local-path-eraser":
		os.Exit(volumeHelper(os.Args[1:]))
	case "metallb-controller":
		upstream.Run("go.universe.tf/metallb/controller")
	case "metallb-speaker":
		upstream.Run("go.universe.tf/metallb/speaker")
	default:
		countRequests()
		coremain.Run()
	}
}

// metricsServer is upstream's main. The command prints its error itself.
func metricsServer() int {
	logs.InitLogs()
	defer logs.FlushLogs()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := app.NewMetricsServerCommand(ctx.Done()).Execute(); err != nil {
		return 1
	}
	return 0
}

// countRequests lets CoreDNS count its requests to the API server. client-go tells them only to what registers first, which is metrics-server's
// library in this program, and CoreDNS's own metrics would stay empty.
func countRequests() {
	metrics.RequestLatency = latencies{existing(histogram("rest_client_request_duration_seconds", "Request latency in seconds. Broken down by verb and host."))}
	metrics.RateLimiterLatency = latencies{existing(histogram("rest_client_rate_limiter_duration_seconds", "Client side rate limiter latency in seconds. Broken down by verb and host."))}
	metrics.RequestResult = results{existing(prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: plugin.Namespace, Subsystem: "kubernetes", Name: "rest_client_requests_total",
		Help: "Number of HTTP requests, partitioned by status code, method, and host.",
	}, []string{"code", "method", "host"}))}
}

// histogram is like one of CoreDNS's: name and help are how the original is found.
func histogram(name, help string) *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{Namespace: plugin.Namespace, Subsystem: "kubernetes", Name: name, Help: help}, []string{"verb", "host"})
}

// existing is the collector that is registered as c, which is CoreDNS's.
func existing[C prometheus.Collector](c C) C {
	already := prometheus.AlreadyRegisteredError{}
	if errors.As(prometheus.Register(c), &already) {
		return already.ExistingCollector.(C)
	}
	return c
}

type latencies struct{ *prometheus.HistogramVec }

func (l latencies) Observe(_ context.Context, verb string, u url.URL, took time.Duration) {
	l.WithLabelValues(verb, u.Host).Observe(took.Seconds())
}

type results struct{ *prometheus.CounterVec }

func (r results) Increment(_ context.Context, code, method, host string) {
	r.WithLabelValues(code, method, host).Inc()
}
