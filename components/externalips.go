package components

import (
	"net/netip"
	"net/url"

	"go4.org/netipx"
	admission "k8s.io/api/admissionregistration/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/distro/kube/nodesummary"
	"github.com/slipway/slipway/internal/config"
)

const (
	// DenyExternalIPsPlugin is the API server's admission plugin that refuses all new externalIPs in Services.
	DenyExternalIPsPlugin = "DenyServiceExternalIPs"
	// ExternalIPsPolicy is the name of the admission policy that refuses the cluster's own addresses in externalIPs.
	ExternalIPsPolicy = "slipway-external-ips"
)

// ReservedRanges returns the IP ranges that no Service may use in externalIPs: the pod and Service ranges, the address
// pools, the endpoint, the API server's extra addresses, load-balancer nodes, SSH addresses and BMCs. The addresses
// that Nodes report are not included.
func ReservedRanges(c *config.Cluster) []netip.Prefix {
	names := append([]string{c.Endpoint.Addr().String()}, c.PKI.ExtraSANs...)
	for _, n := range c.Nodes {
		names = append(names, n.SSHAddress)
		if n.Role == config.LoadBalancer {
			names = append(names, n.Address.String(), n.SecondaryAddress.String())
		}
		if n.BMC != nil {
			names = append(names, (&url.URL{Host: n.BMC.Address}).Hostname())
		}
	}
	ranges := c.Network.Ranges()
	for _, pool := range c.AddressPools {
		for _, r := range pool.Ranges {
			ranges = netipx.IPRangeFrom(r.First, r.Last).AppendPrefixes(ranges)
		}
	}
	for _, name := range names {
		if a, err := netip.ParseAddr(name); err == nil { // the others are host names, or not set
			ranges = append(ranges, netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()))
		}
	}
	return ranges
}

// confineExternalIPs refuses the cluster's own addresses in the externalIPs of Services. kube-proxy diverts or rejects
// the traffic to such an address, also that of SSH, the API and etcd. A Service that has one keeps it, but gets no more
// ports. The addresses of members come from their Nodes, so the policy also covers machines that join by hand.
func (in *Input) confineExternalIPs() ([]runtime.Object, error) {
	var reserved []string
	for _, r := range ReservedRanges(in.Cluster) {
		reserved = append(reserved, r.String())
	}
	return withNodeList(nodesummary.Addresses, admissionPolicy{
		name: ExternalIPsPolicy, resources: []string{"services"}, operations: []admission.OperationType{admission.Create, admission.Update},
		appliesIf: `has(object.spec.externalIPs)`,
		variables: []admission.Variable{
			{Name: "reserved", Expression: celList(reserved)},
			{Name: "noNewPorts", Expression: `oldObject != null && object.spec.?ports.orValue([]).all(p,` +
				` oldObject.spec.?ports.orValue([]).exists(q, q.port == p.port && q.protocol == p.protocol))`},
			{Name: "added", Expression: `object.spec.externalIPs.filter(a, !(variables.noNewPorts && a in oldObject.spec.?externalIPs.orValue([])))`},
		},
		rules: []admission.Validation{
			// kube-proxy also reads other spellings of an address, such as 010.0.0.1 and ::ffff:10.0.0.1.
			require("externalIPs must be written in their standard form", `variables.added.all(a, isIP(a) && ip.isCanonical(a))`),
			require("externalIPs may not name a machine, the endpoint, a pod or a Service of this cluster. Use a Service of type LoadBalancer or NodePort",
				`variables.added.all(a, !variables.reserved.exists(r, cidr(r).containsIP(a)))`,
				`!variables.added.exists(a, a in variables.nodeList)`),
			requireNodeListUnless(`size(variables.added) == 0`),
		},
	}).objects(), nil
}
