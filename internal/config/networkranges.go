package config

import (
	"net/netip"
	"slices"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// readRanges reads pods and services into n, which has the defaults of the primary family. It reports whether pods is "none".
func (d *draft) readRanges(s hclfile.Section, n *Network) (noPodRange bool) {
	pods, secondaryPods, hasPods := readPerFamily(s, "pods", func(it hclfile.Item) netip.Prefix {
		if noPodRange = it.Value == None && it.At == s.At("pods"); noPodRange {
			return netip.Prefix{}
		}
		return parsePrefix(s, it, n.Pods)
	})
	services, secondaryServices, hasServices := readPerFamily(s, "services", func(it hclfile.Item) netip.Prefix {
		return parsePrefix(s, it, n.Services)
	})
	if secondaryPods.IsValid() || secondaryServices.IsValid() || slices.ContainsFunc(d.Nodes, hasSecondaryAddress) {
		other := DefaultNetwork(otherFamily(familyOf(n.Services.Addr())))
		n.SecondaryPods, n.SecondaryServices = other.Pods, other.Services
	}
	if hasPods {
		n.Pods, n.SecondaryPods = pods, secondaryPods
	}
	if hasServices {
		n.Services, n.SecondaryServices = services, secondaryServices
	}
	return noPodRange
}

// parsePrefix returns the zero Prefix after an error, whose text shows example.
func parsePrefix(s hclfile.Section, it hclfile.Item, example netip.Prefix) netip.Prefix {
	switch p, err := netip.ParsePrefix(it.Value); {
	case err != nil || p.Addr().Is4In6():
		s.Errorf(it.At, "Bad range", "%q is not a range in CIDR form, such as %q.", it.Value, example.String())
	case p != p.Masked():
		s.Errorf(it.At, "Bad range", "%s has bits set beyond its /%d. Did you mean %q?", p, p.Bits(), p.Masked().String())
	case p.Addr().Is6() && !p.Addr().IsGlobalUnicast():
		s.Errorf(it.At, "Bad range", "%s is link-local, multicast or reserved, and cannot be routed. Choose a range in fd00::/8, or in your own prefix.", p)
	default:
		return p
	}
	return netip.Prefix{}
}

// checkRanges checks pods and services against each other and everything that has an address.
// A machine whose address lies inside a range loses its traffic: kube-proxy drops packets to a service
// address that no Service has, and the pod network routes the rest away.
func (d *draft) checkRanges() {
	d.checkRangesOfFamily(d.Network.Pods, d.Network.Services)
	d.checkRangesOfFamily(d.Network.SecondaryPods, d.Network.SecondaryServices)
	d.checkFamilies()
}

func (d *draft) checkRangesOfFamily(pods, services netip.Prefix) {
	if pods.IsValid() && services.IsValid() && pods.Overlaps(services) {
		at, usual := d.servicesAt, DefaultNetwork(familyOf(pods.Addr()))
		if at == d.clusterAt {
			at = d.podsAt
		}
		d.Errorf(at, "Ranges overlap", "services %s and pods %s overlap, so an address in both could not be routed. Choose ranges apart, such as %s and %s.",
			services, pods, usual.Pods, usual.Services)
	}
	d.checkRange(pods, "pods", d.podsAt)
	d.checkRange(services, "services", d.servicesAt)
	d.checkPodsSize(pods)
	d.checkServicesSize(services)
}

func (d *draft) checkRange(p netip.Prefix, name string, at hcl.Range) {
	if !p.IsValid() {
		return
	}
	if at == d.clusterAt {
		name += " (by default)"
	}
	const remedy = "Kubernetes would take traffic to it for its own and drop it. Choose a range that holds no machine."
	if a := d.Endpoint.Addr(); a.IsValid() && d.LoadBalancer.Kind != Direct && p.Contains(a) {
		d.Errorf(at, "Range holds the endpoint", "%s %s holds the endpoint's address %s (line %d). %s", name, p, a, d.endpointAt.Start.Line, remedy)
	}
	for i, n := range d.Nodes {
		if j := slices.IndexFunc(n.Addresses(), p.Contains); j >= 0 {
			d.Errorf(at, "Range holds a node", "%s %s holds the address %s of node %q (line %d). %s", name, p, n.Addresses()[j], n.Name, d.nodes[i].address.Start.Line, remedy)
			return // one is enough: they tend to be all alike
		}
		if a, err := netip.ParseAddr(n.SSHAddress); err == nil && p.Contains(a) {
			d.Errorf(at, "Range holds a node", "%s %s holds the ssh_address %s of node %q (line %d). %s", name, p, a, n.Name, d.nodes[i].head.Start.Line, remedy)
			return
		}
	}
}

// checkPodsSize: the controller manager cuts the range into one part per node, /24 or /64, and refuses
// more than 16 bits of parts.
func (d *draft) checkPodsSize(p netip.Prefix) {
	if !p.IsValid() {
		return
	}
	part := 24
	if p.Addr().Is6() {
		part = 64
	}
	need := 0
	for _, n := range d.Nodes {
		if n.Role != LoadBalancer {
			need++
		}
	}
	switch bits := part - p.Bits(); {
	case bits > 16:
		d.Errorf(d.podsAt, "Range too large", "Each node gets a /%d out of the pods' range, and Kubernetes cuts at most 65536 of them. Use a /%d or smaller.", part, part-16)
	case bits < 0 || 1<<bits < need:
		d.Errorf(d.podsAt, "Range too small", "Each node gets a /%d out of the pods' range, and %s has room for %d; the file declares %d. Use a shorter prefix, such as a /%d.",
			part, p, room(bits), need, part-8)
	}
}

func room(bits int) int {
	if bits < 0 {
		return 0
	}
	return 1 << bits
}

// checkServicesSize: the API server takes at most 20 bits, and the cluster's DNS is the tenth address.
func (d *draft) checkServicesSize(p netip.Prefix) {
	if !p.IsValid() {
		return
	}
	total := p.Addr().BitLen()
	switch bits := total - p.Bits(); {
	case bits > 20:
		d.Errorf(d.servicesAt, "Range too large", "The API server takes a services range of at most 20 bits. Use a /%d or smaller, such as a /%d.", total-20, total-16)
	case bits < 4:
		d.Errorf(d.servicesAt, "Range too small", "%s has %d addresses, and the cluster's own services already need more. Use at least a /%d; a /%d leaves room to grow.", p, 1<<bits, total-4, total-16)
	}
}
