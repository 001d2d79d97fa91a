package preflight

import (
	"slices"

	"github.com/slipway/slipway/internal/config"
)

// RequiredPorts returns the ports that must be free on n's machine before it joins, in ascending order.
func RequiredPorts(c *config.Cluster, n config.Node) []int {
	ports := []int{10250, 10248}
	if n.Role != config.LoadBalancer {
		ports = append(ports, 10246, 10249, 10256)
	}
	if n.Role != config.LoadBalancer && len(c.AddressPools) > 0 {
		ports = append(ports, 7946, 17472)
	}
	if n.Role == config.ControlPlane {
		ports = append(ports, 6443, 2379, 2380, 2381, 10257, 10259)
	}
	if c.LoadBalancer.Kind == config.NodeLocal {
		ports = append(ports, 8405, c.LoadBalancer.Port)
	}
	for _, lb := range c.LoadBalancers() {
		if lb.Name == n.Name {
			ports = append(ports, 8405, int(c.Endpoint.Port()))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
