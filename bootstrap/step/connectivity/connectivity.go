// Package connectivity tests that the cluster's network does its job: DNS, Services and the paths between pods. It
// uses pods that run already, and creates nothing. status reports the result, and apply, init and join end with it.
package connectivity

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// mostTested is the size of the sample in a large cluster. Each node of it pings all others.
const mostTested = 12

// Test tests DNS, Services and the traffic between pods from a sample of the nodes. After a failure it reads the
// pods again and repeats the test from other pods: the first pod may have ended, or be at fault itself.
func Test(
	ctx context.Context, f *fleet.Fleet, client *kube.Client, o *kube.Overview,
) (*status.FunctionalTests, []check.Problem) {
	nodes := o.NodeNetworks()
	tested := sample(nodes, f.LocalNode)
	vantages := findVantages(o, f.Cluster.Network, tested, nil)
	function, problems := judgeProbes(probeAll(ctx, f, vantages))
	if len(problems) > 0 {
		fresh, err := client.ReadOverview(ctx)
		if err != nil {
			return new(status.FunctionalTests), []check.Problem{{What: err.Error()}}
		}
		function, problems = judgeProbes(probeAll(ctx, f, findVantages(fresh, f.Cluster.Network, tested, vantages)))
	}
	function.Ready = len(nodes)
	return function, problems
}

// sample returns up to [mostTested] random nodes, sorted by name. They include the node named here.
func sample(nodes []kube.NodeNetwork, here string) []kube.NodeNetwork {
	nodes = slices.Clone(nodes)
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if i := slices.IndexFunc(nodes, func(n kube.NodeNetwork) bool { return n.Name == here }); i > 0 {
		nodes[0], nodes[i] = nodes[i], nodes[0]
	}
	return slices.SortedFunc(slices.Values(nodes[:min(len(nodes), mostTested)]), func(a, b kube.NodeNetwork) int {
		return strings.Compare(a.Name, b.Name)
	})
}

// probe is what one node tried, and what it found.
type probe struct {
	vantage
	skipsDNS bool // the DNS is the user's, whose address is unknown
	peers    []vantage
	found    node.ProbeResult
	err      error
}

// probeAll asks those machines that were reached.
func probeAll(ctx context.Context, f *fleet.Fleet, vantages []vantage) (probes []*probe) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var all sync.WaitGroup
	defer all.Wait()
	for _, v := range vantages {
		m := f.Observed(v.node)
		if m == nil {
			continue
		}
		p := &probe{vantage: v, skipsDNS: f.Cluster.NoCoreDNS}
		ask := node.ProbeRequest{
			Pod: v.pod, Service: netip.AddrPortFrom(f.Cluster.Network.Services.Addr().Next(), 443),
			Name: "kubernetes.default.svc." + f.Cluster.Network.DNS + ".",
		}
		ask.NoHostDNS = v.noHostDNS
		if !v.noDNS && !p.skipsDNS {
			ask.DNS = netip.AddrPortFrom((&components.Input{Cluster: f.Cluster}).DNSAddress(), 53)
		}
		for _, peer := range vantages {
			for _, peer.address = range []netip.Addr{peer.address, peer.secondary} {
				if peer.node != v.node && peer.address.IsValid() {
					p.peers, ask.Peers = append(p.peers, peer), append(ask.Peers, peer.address)
				}
			}
		}
		probes = append(probes, p)
		all.Go(func() {
			defer exit.OnPanic()
			p.found, p.err = m.Agent.Probe(ctx, ask)
		})
	}
	return probes
}
