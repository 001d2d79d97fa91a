package preflight

import (
	"fmt"

	"github.com/slipway/slipway/internal/config"
)

// paths refuses a pod network that the machine's link cannot carry.
func (j *judge) paths() {
	f, n, network := j.machine.Facts, j.machine.Node, j.cluster.Network
	if n.Role == config.LoadBalancer {
		return
	}
	link := f.Addresses[n.Address.String()]
	if has, needs := f.MTU[link], network.MTU+network.Overhead(); network.MTU > 0 && has > 0 && has < needs {
		j.fail(fmt.Sprintf("write mtu = %d or less in the network block, or leave it out", has-network.Overhead()),
			"interface %s has MTU %d, but mtu = %d with %s needs %d", link, has, network.MTU, network.Backend, needs)
	}
	if network.Backend != "host-gw" {
		return
	}
	for _, other := range j.cluster.Nodes {
		if router := f.Routers[other.Address.String()]; router != "" && other.Role != config.LoadBalancer {
			j.fail(`write backend = "vxlan" in the network block`, "host-gw needs all nodes on one link, but %s is behind the router %s", other.Name, router)
			return
		}
	}
}
