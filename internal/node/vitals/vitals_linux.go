// Package vitals collects the machine's report on its own health. It changes nothing, and also works on machines that
// kubeadm made.
package vitals

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// A program counts as hung after requestTimeout. A check is abandoned after checkTimeout.
const (
	requestTimeout = 5 * time.Second
	checkTimeout   = 12 * time.Second
)

var errHung = errors.New("no result")

// Collect runs all health checks of the machine in parallel, for at most 12 seconds. A check that fails or hangs is noted
// in the result and does not affect the others. volumes is the directory of local volumes, or "".
func Collect(ctx context.Context, m machine.Machine, volumes string) node.Vitals {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	v := node.Vitals{Time: time.Now()}
	n := &v.Network
	var member etcd.Metrics
	var rules ruleset
	var images []node.Change
	var legacy []string
	for _, finish := range []func() error{
		start(ctx, m, "name", &v.Name, nodeName),
		start(ctx, m, "services", &v.Services, services),
		start(ctx, m, "static pods", &v.StaticPods, staticPods),
		start(ctx, m, "disks and memory", &v.Gauges,
			func(context.Context, machine.Machine) ([]node.Gauge, error) { return gauges(m, volumes) }),
		start(ctx, m, "kernel messages", &v.Kernel, kernelMessages),
		start(ctx, m, "certificates", &v.Certificates, func(ctx context.Context, m machine.Machine) (node.CertificateReport, error) {
			return facts.ReportCertificates(ctx, m, node.CertificateRequest{}), nil
		}),
		start(ctx, m, "changed files", &v.Drift, converge.Drift),
		start(ctx, m, "etcd's size and speed", &member, etcdMetrics),
		start(ctx, m, "CNI files", &n.CNI, cniTrouble),
		start(ctx, m, "the way to the API", &n.API, apiTrouble),
		start(ctx, m, "the kubelet's proxy", &n.APIProxy, apiProxy),
		start(ctx, m, "routing rules", &n.PolicyRoutes, policyRoutes),
		start(ctx, m, "kube-proxy", &n.Proxy, proxyTrouble),
		start(ctx, m, "resolver", &n.Resolver, resolverTrouble),
		start(ctx, m, "interfaces", &n.Links, links),
		start(ctx, m, "routes", &n.Routes,
			func(context.Context, machine.Machine) ([]node.Route, error) { return facts.ListRoutes() }),
		start(ctx, m, "firewall", &rules, readRuleset),
		start(ctx, m, "iptables-legacy", &legacy, legacyDrops),
		start(ctx, m, "network settings", &n.Settings, networkSettings),
		start(ctx, m, "images", &images, missingImages),
	} {
		if err := finish(); errors.Is(err, errHung) {
			v.Hung = append(v.Hung, err.Error())
		} else if err != nil {
			v.Unchecked = append(v.Unchecked, err.Error())
		}
	}
	if v.Fsync = member.Fsync; member.Quota > 0 {
		v.Gauges = append(v.Gauges, node.Gauge{Kind: node.EtcdQuota, Used: member.Size, Total: member.Quota})
	}
	if n.Settings != nil {
		n.Settings.SetList("firewall rules for NAT", rules.rewrites)
	}
	v.Drift, n.Firewall = append(v.Drift, images...), append(rules.drops, legacy...)
	n.NoProxyRules, n.NoForwarding = rules.noProxy, m.FirstLine("/proc/sys/net/ipv4/ip_forward") == "0"
	return v
}

// start begins a check. finish waits for it as long as ctx lasts, and only then writes the result.
func start[T any](
	ctx context.Context, m machine.Machine, name string, into *T, look func(context.Context, machine.Machine) (T, error),
) (finish func() error) {
	var found T
	var err error
	ended, end := context.WithCancel(ctx)
	var done atomic.Bool
	go func() {
		defer exit.OnPanic()
		defer end()
		found, err = look(ctx, m)
		done.Store(true)
	}()
	return func() error {
		if <-ended.Done(); !done.Load() {
			return fmt.Errorf("%s: %w within %s", name, errHung, checkTimeout)
		}
		if *into = found; err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	}
}

func nodeName(_ context.Context, m machine.Machine) (string, error) {
	inv, err := inventory.Read(m)
	if err == nil && inv.Node != "" {
		return inv.Node, nil
	}
	name, unnamed := os.Hostname()
	return strings.ToLower(name), errors.Join(err, unnamed)
}

func etcdMetrics(ctx context.Context, m machine.Machine) (etcd.Metrics, error) {
	if !m.Exists(layout.Manifests + "/etcd.yaml") {
		return etcd.Metrics{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return etcd.FetchMetrics(ctx, layout.Loopback(layout.EtcdMetricsPort), new(net.Dialer).DialContext)
}
