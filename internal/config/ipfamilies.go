package config

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// ipValue is an address or a range.
type ipValue interface {
	netip.Addr | netip.Prefix
	IsValid() bool
	String() string
}

// Addresses returns the node's address in each IP family, the primary one first.
func (n Node) Addresses() []netip.Addr { return valid(n.Address, n.SecondaryAddress) }

// AddressFor returns the node's address in the IP family of other, or the zero value if it has none.
func (n Node) AddressFor(other netip.Addr) netip.Addr {
	if other.Is4() == n.Address.Is4() {
		return n.Address
	}
	return n.SecondaryAddress
}

// PodRanges returns the pod range of each IP family, the primary one first. There is none with pods = "none".
func (n Network) PodRanges() []netip.Prefix { return valid(n.Pods, n.SecondaryPods) }

// ServiceRanges returns the Service range of each IP family, the primary one first.
func (n Network) ServiceRanges() []netip.Prefix { return valid(n.Services, n.SecondaryServices) }

// Ranges returns the pod ranges, followed by the Service ranges.
func (n Network) Ranges() []netip.Prefix { return append(n.PodRanges(), n.ServiceRanges()...) }

// IsDualStack reports whether the cluster has both IPv4 and IPv6.
func (n Network) IsDualStack() bool {
	return n.SecondaryServices.IsValid() || n.SecondaryPods.IsValid()
}

// HasIPv6 reports whether the cluster has IPv6, alone or beside IPv4.
func (n Network) HasIPv6() bool { return n.Services.Addr().Is6() || n.IsDualStack() }

// CommaList joins addresses or ranges with commas, as the flags of Kubernetes take them.
func CommaList[T ipValue](values []T) string {
	var texts []string
	for _, v := range values {
		texts = append(texts, v.String())
	}
	return strings.Join(texts, ",")
}

// QuoteList returns a result of [CommaList] as a value of the cluster file: a text, or a list of texts.
func QuoteList(list string) string {
	if !strings.Contains(list, ",") {
		return strconv.Quote(list)
	}
	return "[" + strings.NewReplacer(", ", `", "`, ",", `", "`).Replace(strconv.Quote(list)) + "]"
}

func valid[T ipValue](values ...T) []T {
	return slices.DeleteFunc(values, func(v T) bool { return !v.IsValid() })
}

// readPerFamily reads an attribute that has one value, or a list with one for each IP family. parse returns the zero
// value after an error. Both results are then zero, so that later checks skip them. set is false without a value.
func readPerFamily[T ipValue](s hclfile.Section, name string, parse func(hclfile.Item) T) (primary, secondary T, set bool) {
	items, set := s.List(name)
	if set && (len(items) == 0 || len(items) > 2) {
		s.Errorf(s.At(name), "Wrong number of values", "%s takes one value, or for dual-stack one of IPv4 and one of IPv6. This list has %d.", name, len(items))
		return primary, secondary, set
	}
	var values [2]T
	for i, it := range items {
		if strings.Contains(it.Value, ",") {
			s.Errorf(it.At, "Two values in one text", "For dual-stack, write a list: %s = %s", name, QuoteList(it.Value))
			return primary, secondary, set
		}
		if values[i] = parse(it); !values[i].IsValid() {
			return primary, secondary, set
		}
	}
	if len(items) == 2 && strings.Contains(items[0].Value, ":") == strings.Contains(items[1].Value, ":") {
		s.Errorf(items[1].At, "Same IP family twice", "%s and %s are of one IP family. Keep one, or for dual-stack write one of IPv4 and one of IPv6.", values[0], values[1])
		return primary, secondary, set
	}
	return values[0], values[1], set
}

// perFamily writes a result of [CommaList].
func (w writer) perFamily(name, list string) {
	if strings.Contains(list, ",") {
		w.texts(name, strings.Split(list, ","))
	} else {
		w.text(name, list)
	}
}

// family returns the primary IP family, 4 or 6: that of the first node with an address. It is 0 if there is none.
func family(nodes []Node) int {
	for _, n := range nodes {
		if n.Address.IsValid() {
			return familyOf(n.Address)
		}
	}
	return 0
}

func familyOf(a netip.Addr) int {
	if a.Is4() {
		return 4
	}
	return 6
}

func otherFamily(family int) int { return 4 + 6 - family }

func hasSecondaryAddress(n Node) bool { return n.SecondaryAddress.IsValid() }

// checkFamilies requires the same IP families, in the same order, of all nodes and ranges. The first node sets the order.
func (d *draft) checkFamilies() {
	first := slices.IndexFunc(d.Nodes, func(n Node) bool { return n.Address.IsValid() })
	if first < 0 {
		return
	}
	want, name := family(d.Nodes), d.Nodes[first].Name
	dualStack := d.Network.IsDualStack() || slices.ContainsFunc(d.Nodes, hasSecondaryAddress)
	check := func(primary, secondary netip.Addr, what string, needsBoth bool, at hcl.Range) {
		switch {
		case !primary.IsValid():
		case needsBoth && !secondary.IsValid():
			d.Errorf(at, "Missing IP family", "%s lacks IPv%d. The file has both families elsewhere, so the cluster is dual-stack. Write a list with one value of each, IPv%d first.",
				what, otherFamily(familyOf(primary)), want)
		case familyOf(primary) == want:
		case secondary.IsValid():
			d.Errorf(at, "IP families in another order", "%s has IPv%d first, and node %q has IPv%d first. The first is the primary family: use one order everywhere.",
				what, familyOf(primary), name, want)
		default:
			d.Errorf(at, "Mixed address families", "%s is IPv%d while the address of node %q is IPv%d. Use that family.", what, familyOf(primary), name, want)
		}
	}
	for i, n := range d.Nodes { // a load balancer serves only the primary family
		check(n.Address, n.SecondaryAddress, "The address of node "+n.Name, dualStack && n.Role != LoadBalancer, d.nodes[i].address)
	}
	check(d.Network.Pods.Addr(), d.Network.SecondaryPods.Addr(), "The range of pods", dualStack, d.podsAt)
	check(d.Network.Services.Addr(), d.Network.SecondaryServices.Addr(), "The range of services", dualStack, d.servicesAt)
	if dualStack && d.Flags[layout.ControllerManager]["node-cidr-mask-size"] != "" {
		d.Errorf(d.podsAt, "One mask for two IP families",
			"With dual-stack, kube-controller-manager refuses node-cidr-mask-size. Write node-cidr-mask-size-ipv4 or node-cidr-mask-size-ipv6.")
	}
	if d.LoadBalancer.Kind == VIP {
		check(d.Endpoint.Addr(), netip.Addr{}, "The endpoint", false, d.endpointAt)
	}
}
