// Package subnetlease decides which of flannel's subnet leases are accepted. A lease is what a Node says about its part of the pod network, and
// root on that machine can forge all of it. flannel routes by the result, and slipway computes the same result to report it.
package subnetlease

import (
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// The annotations of a Node that hold its lease. They are upstream's, so that its tools find them.
const (
	ManagedAnnotation = "flannel.alpha.coreos.com/kube-subnet-manager"
	BackendAnnotation = "flannel.alpha.coreos.com/backend-type"
	DataAnnotation    = "flannel.alpha.coreos.com/backend-data"
	AddressAnnotation = "flannel.alpha.coreos.com/public-ip"

	IPv6DataAnnotation    = "flannel.alpha.coreos.com/backend-v6-data"
	IPv6AddressAnnotation = "flannel.alpha.coreos.com/public-ipv6"
)

// The supported backends.
const (
	VXLAN  = "vxlan"
	HostGW = "host-gw"
)

// Claim is all that [Resolve] needs of a Node. Nothing in it is checked. A heartbeat does not change it.
type Claim struct {
	Node       string
	Created    int64  // Unix time, set by the API server
	PodCIDRs   string // joined with commas
	Announced  bool   // flannel has written the annotations
	Backend    string
	Data       string
	Address    string
	OwnAddress bool // the Node's status lists Address

	// The last three fields for IPv6. See [Claim.In].
	data6, address6 string
	ownAddress6     bool
}

// ClaimOf returns the claim of n.
func ClaimOf(n *corev1.Node) Claim {
	c := Claim{
		Node: n.Name, Created: n.CreationTimestamp.Unix(), PodCIDRs: n.Spec.PodCIDR, Announced: n.Annotations[ManagedAnnotation] == "true",
		Backend: n.Annotations[BackendAnnotation], Data: n.Annotations[DataAnnotation], Address: n.Annotations[AddressAnnotation],
	}
	if len(n.Spec.PodCIDRs) > 0 {
		c.PodCIDRs = strings.Join(n.Spec.PodCIDRs, ",")
	}
	// flannel announces its pod's hostIP. That is an ExternalIP only if the Node has no InternalIP.
	kind := corev1.NodeInternalIP
	if !slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Type == kind }) {
		kind = corev1.NodeExternalIP
	}
	c.OwnAddress = slices.Contains(n.Status.Addresses, corev1.NodeAddress{Type: kind, Address: c.Address})
	c.data6, c.address6 = n.Annotations[IPv6DataAnnotation], n.Annotations[IPv6AddressAnnotation]
	c.ownAddress6 = slices.Contains(n.Status.Addresses, corev1.NodeAddress{Type: kind, Address: c.address6})
	return c
}

// In returns the claim for the IP family of network. A node has one lease in each family. Only in a dual-stack cluster
// may it have a pod range of the other family.
func (c Claim) In(network netip.Prefix, dualStack bool) Claim {
	is6 := network.Addr().Is6()
	if is6 {
		c.Data, c.Address, c.OwnAddress = c.data6, c.address6, c.ownAddress6
	}
	if first, second, both := strings.Cut(c.PodCIDRs, ","); both && dualStack {
		if c.PodCIDRs = first; strings.Contains(first, ":") != is6 {
			c.PodCIDRs = second
		}
	}
	return c
}

// Subnet returns the node's pod range. It returns false unless the claim is one range inside network.
func (c Claim) Subnet(network netip.Prefix) (netip.Prefix, bool) {
	subnet, err := netip.ParsePrefix(c.PodCIDRs)
	return subnet.Masked(), err == nil && subnet.Bits() >= network.Bits() && network.Contains(subnet.Addr())
}
