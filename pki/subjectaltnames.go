package pki

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// commonName is the leaf's CN on node.
func (l Leaf) commonName(node string) string {
	if l.CN == "" || strings.HasSuffix(l.CN, ":") {
		return l.CN + node
	}
	return l.CN
}

// groups are the leaf's in the API.
func (l Leaf) groups() []string {
	if l.O == "" {
		return nil
	}
	return []string{l.O}
}

// hosts are the leaf's subject alternative names on n, sorted, each once.
func (l Leaf) hosts(c *config.Cluster, n config.Node) []string {
	var out []string
	switch l.SANs {
	case NoSANs:
		return nil
	case ServingSANs:
		out = serving(n)
	case LoopbackSANs:
		out = append(serving(n), loopback()...)
	case APIServerSANs:
		out = append(serving(n), service(c)...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func serving(n config.Node) []string { return []string{n.Name, n.Address.Unmap().String()} }

func loopback() []string { return []string{"localhost", "127.0.0.1", "::1"} }

// service lists all by which clients inside and outside the cluster reach the API.
func service(c *config.Cluster) []string {
	first := c.Network.Services.Masked().Addr().Next() // the address of the Service kubernetes.default
	out := []string{"kubernetes", "kubernetes.default", "kubernetes.default.svc", first.Unmap().String()}
	if c.Network.DNS != "" {
		out = append(out, "kubernetes.default.svc."+c.Network.DNS)
	}
	if c.Endpoint.Addr().IsValid() {
		out = append(out, c.Endpoint.Addr().Unmap().String())
	}
	if c.EndpointName != "" {
		out = append(out, c.EndpointName)
	}
	if c.LoadBalancer.Kind == config.NodeLocal || c.ListensEverywhere(layout.APIServer) {
		out = append(out, loopback()...)
	}
	for _, san := range c.PKI.ExtraSANs {
		if a, err := netip.ParseAddr(san); err == nil {
			san = a.Unmap().String() // in the form in which a certificate gives it back
		}
		out = append(out, san)
	}
	return out
}

// APIServerNames returns all names and addresses that the certificates of the cluster's API servers can carry, sorted
// and without duplicates. The loopback names are always included.
func APIServerNames(c *config.Cluster) []string {
	out := append(service(c), loopback()...)
	for _, n := range c.ControlPlanes() {
		out = append(out, serving(n)...)
	}
	slices.Sort(out)
	return slices.Compact(out)
}
