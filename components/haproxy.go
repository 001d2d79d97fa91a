package components

import (
	"net/netip"
	"strconv"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// manyBalancers is the number of nodes above which workers check API servers less often. Each check is a TLS handshake there.
const manyBalancers = 100

// haproxy offers all API servers. One alone is not tested: there is no other while it is slow, and to cut its clients off would
// only give it more to do. For the same reason a balancer alone holds the address whatever it has to offer.
func (in *Input) haproxy(n config.Node) ([]node.Resource, error) {
	type server struct{ Name, Address string }
	var servers []server
	for _, cp := range in.Cluster.ControlPlanes() {
		servers = append(servers, server{cp.Name, netip.AddrPortFrom(cp.Address, layout.APIServerPort).String()})
	}
	host, port := in.sharedEndpoint()
	interval := "1s"
	if n.Role == config.Worker && len(in.Cluster.Nodes) > manyBalancers {
		interval = "5s"
	}
	text, err := templates.Render("haproxy.cfg", map[string]any{
		"Interval": interval,
		"Bind":     joinHostPort(host, port), "Health": "127.0.0.1:" + strconv.Itoa(layout.HAProxyHealthPort), "Servers": servers,
	})
	if err != nil {
		return nil, err
	}
	config := textFile(layout.Balancer+"/haproxy.cfg", 0o644, text)
	pod := staticPod{
		name: "haproxy", node: n.Name, image: in.Payload.Images["loadbalancer"], cpu: "50m",
		command: []string{"/usr/sbin/haproxy", "-W", "-db", "-f", config.File.Path},
		mounts:  []mount{{path: layout.Balancer}, {path: layout.PKI + "/ca.crt", file: true}},
		// A restart cuts connections, so a rotation causes only one.
		inputs: []node.Resource{config, textFile(layout.PKI+"/ca.crt", 0o644, in.Certs.SettledCA())},
		// Of the balancer alone: one without an API server to offer must not be killed for it.
		liveness: httpGet(corev1.URISchemeHTTP, "127.0.0.1", layout.HAProxyHealthPort, "/livez"),
	}
	manifest, err := in.manifestOf(pod)
	return []node.Resource{dir(layout.Balancer, 0o755), config, manifest}, err
}
