package preflight

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
)

// paths refuses a pod network that the machine's link cannot carry.
func (j *judge) paths() {
	f, n, network := j.machine.Facts, j.machine.Node, j.cluster.Network
	if n.Role == config.LoadBalancer {
		return
	}
	for _, link := range slices.Compact([]string{f.Addresses[n.Address.String()], f.Addresses[n.SecondaryAddress.String()]}) {
		switch has, least, needs := f.MTU[link], network.LeastMTU()+network.Overhead(), network.MTU+network.Overhead(); {
		case has == 0:
		case network.HasIPv6() && has < least:
			j.fail(`raise the interface's MTU, or write backend = "host-gw" in the network block`,
				"interface %s has MTU %d, but pods with IPv6 need %d", link, has, least)
		case network.MTU > 0 && has < needs:
			j.fail(fmt.Sprintf("write mtu = %d or less in the network block, or leave it out", has-network.Overhead()),
				"interface %s has MTU %d, but mtu = %d with %s needs %d", link, has, network.MTU, network.Backend, needs)
		}
	}
	if network.HasFlannel() && network.Backend == "vxlan" {
		for _, name := range f.RivalTunnels {
			name = sanitize.Line(name)
			j.failNew("if no other network needs it: ip link delete dev "+quote(name),
				"interface %s holds UDP port %d, which the pod network needs", name, layout.VXLANPort)
		}
	}
	if network.Backend != "host-gw" {
		return
	}
	for _, other := range j.cluster.Nodes {
		router := cmp.Or(f.Routers[other.Address.String()], f.Routers[other.SecondaryAddress.String()])
		if router != "" && other.Role != config.LoadBalancer {
			j.fail(`write backend = "vxlan" in the network block`, "host-gw needs all nodes on one link, but %s is behind the router %s", other.Name, router)
			return
		}
	}
}

// routes refuses a machine that has a route into the range of pods or Services, and warns of a node that has lost
// Slipway's route to the Services.
func (j *judge) routes() {
	f, network := j.machine.Facts, j.cluster.Network
	if j.machine.Node.Role == config.LoadBalancer || j.machine.FromKubeadm {
		return
	}
	if f.Layout.NoServiceRoute && f.Layout.OwnServiceRoute {
		j.warn("on the machine: systemctl restart "+layout.RouteService, "its route to the Services, %s, is gone", config.CommaList(network.ServiceRanges()))
	}
	for _, r := range f.Routes {
		name, ranges := "services", network.ServiceRanges()
		if network.HasFlannel() && slices.ContainsFunc(network.PodRanges(), r.Captures) {
			name, ranges = "pods", network.PodRanges()
		}
		// flannel adopts the interfaces that an earlier cluster has left.
		if i := slices.IndexFunc(ranges, r.Captures); i >= 0 && r.Link != "cni0" && !layout.IsFlannelTunnel(r.Link) {
			j.fail(fmt.Sprintf("give a new cluster another range: %s = … in the network block; or, if nothing needs the route: "+
				"ip route del %s", name, r.To),
				"its route to %s (%s) is inside the range of %s, %s", r.To, cmp.Or(r.Link, "a blackhole"), name, ranges[i])
		}
	}
}
