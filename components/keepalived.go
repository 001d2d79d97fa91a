package components

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

func (in *Input) keepalived(n config.Node) ([]node.Resource, error) {
	c := in.Cluster
	priority, peers := 0, []string(nil)
	for i, lb := range c.LoadBalancers() {
		if lb.Name == n.Name {
			priority = 254 - i // the highest that are allowed: a backup takes over the sooner
		} else {
			peers = append(peers, lb.Address.String())
		}
	}
	vip := netip.PrefixFrom(c.Endpoint.Addr(), c.Endpoint.Addr().BitLen())
	text, err := templates.Render("keepalived.conf", map[string]any{
		"Node": n.Name, "Interface": in.vipInterface(n), "RouterID": c.LoadBalancer.RouterID, "Priority": priority,
		"Address": n.Address.String(), "Peers": peers, "VIP": vip.String(),
	})
	if err != nil {
		return nil, err
	}
	check, err := templates.Render("keepalived-check.sh", map[string]any{"Host": "127.0.0.1", "Port": layout.HAProxyHealthPort, "Yield": YieldFile})
	if err != nil {
		return nil, err
	}
	inputs := []node.Resource{
		textFile(KeepalivedFile, 0o644, text),
		textFile(layout.Balancer+"/check.sh", 0o755, check),
	}
	pod := staticPod{
		name: "keepalived", node: n.Name, image: in.Payload.Images["loadbalancer"], cpu: "50m",
		command: []string{"/usr/sbin/keepalived", "--dont-fork", "--log-console", "--vrrp", "--use-file", inputs[0].File.Path},
		mounts:  []mount{{path: layout.Balancer}},
		inputs:  inputs,
		security: &corev1.SecurityContext{Capabilities: &corev1.Capabilities{
			Add: []corev1.Capability{"NET_ADMIN", "NET_BROADCAST", "NET_RAW"},
		}},
	}
	manifest, err := in.manifestOf(pod)
	return append(inputs, manifest), err
}

// vipInterface is the declared interface, or the one that holds the node's address.
func (in *Input) vipInterface(n config.Node) string {
	if declared := in.Cluster.LoadBalancer.Interface; declared != "" {
		return declared
	}
	return in.Facts[n.Name].Addresses[n.Address.String()]
}
