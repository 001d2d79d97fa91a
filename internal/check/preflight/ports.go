package preflight

import (
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// RequiredPorts returns the ports that must be free on n's machine before it joins, in ascending order.
func RequiredPorts(c *config.Cluster, n config.Node) []int {
	ports := []int{layout.KubeletPort, layout.KubeletHealthPort}
	if n.Role != config.LoadBalancer {
		ports = append(ports, layout.FlannelHealthPort, layout.KubeProxyMetricsPort, layout.KubeProxyHealthPort)
	}
	if n.Role != config.LoadBalancer && len(c.AddressPools) > 0 {
		ports = append(ports, layout.MetalLBMemberlistPort, layout.MetalLBHealthPort)
	}
	if n.Role == config.ControlPlane {
		ports = append(ports, layout.APIServerPort, layout.EtcdClientPort, layout.EtcdPeerPort, layout.EtcdMetricsPort,
			layout.ControllerManagerPort, layout.SchedulerPort, layout.AccessWebhookPort)
	}
	if c.LoadBalancer.Kind == config.NodeLocal {
		ports = append(ports, layout.HAProxyHealthPort, c.LoadBalancer.Port)
	}
	for _, lb := range c.LoadBalancers() {
		if lb.Name == n.Name {
			ports = append(ports, layout.HAProxyHealthPort, int(c.Endpoint.Port()))
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}
