package config

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Network is the network block: the pod network, the Service range, kube-proxy and the cluster domain.
type Network struct {
	Plugin    string       // flannel | none
	Pods      netip.Prefix // the zero Prefix with pods = "none"
	Services  netip.Prefix
	Proxy     string // nftables | iptables | ipvs | none
	Backend   string // vxlan | host-gw
	MTU       int    // of pods; 0: the nodes detect it
	DNS       string // cluster domain, cluster.local
	NodePorts string // "30000-32767"
	// SecondaryPods and SecondaryServices are the ranges of the other IP family in a dual-stack cluster.
	SecondaryPods, SecondaryServices netip.Prefix `json:",omitzero"`
	// Masquerade is "" for all IP families, "ipv4" or "ipv6" for only one, and "false" for none.
	Masquerade string `json:",omitzero"`
	// IgnorePolicies is policies = false: NetworkPolicies have no effect.
	IgnorePolicies bool
	// ExternalIPs is external_ips = true: Services may get externalIPs.
	ExternalIPs bool
}

// DefaultNetwork returns the defaults of the network block. family is the IP version of the nodes, 4 or 6, and selects
// the ranges of pods and Services.
func DefaultNetwork(family int) Network {
	n := Network{Proxy: "nftables", Backend: "vxlan", DNS: "cluster.local", NodePorts: "30000-32767"}
	n.Pods, n.Services = netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("10.96.0.0/16")
	if family == 6 {
		n.Pods, n.Services = netip.MustParsePrefix("fd00:10:244::/48"), netip.MustParsePrefix("fd00:10:96::/112")
	}
	return n
}

// EnforcesPolicies reports whether Slipway enforces NetworkPolicies: it runs flannel, and policies are not turned off.
func (n Network) EnforcesPolicies() bool { return n.HasFlannel() && !n.IgnorePolicies }

// readNetwork reads the network block. The nodes must have been read: the default ranges depend on their IP version.
func (d *draft) readNetwork(s hclfile.Section) {
	n := DefaultNetwork(family(d.Nodes))
	d.podsAt, d.servicesAt = s.At("pods"), s.At("services")
	d.Places.DNS = s.At("dns")
	if s.Block == nil {
		d.podsAt, d.servicesAt, d.Places.DNS = d.clusterAt, d.clusterAt, d.clusterAt
	}
	d.Places.Pods, d.Places.Services = d.podsAt, d.servicesAt
	noPodRange := d.readRanges(s, &n)
	n.Proxy = s.Choice("proxy", n.Proxy, "nftables", "iptables", "ipvs", None)
	n.Backend = s.Choice("backend", n.Backend, "vxlan", "host-gw")
	n.MTU, _ = s.Int("mtu", n.LeastMTU(), 65535, "The MTU of pods")
	n.Masquerade = readMasquerade(s, n)
	if dns, ok := s.Text("dns"); ok {
		if wrong := validation.IsDNS1123Subdomain(dns); len(wrong) > 0 {
			d.Errorf(s.At("dns"), "Bad cluster domain", "%q is not a DNS domain: expected lower-case names joined by dots, such as cluster.local.", dns)
		}
		n.DNS = dns
	}
	if ports, ok := s.Text("node_ports"); ok {
		n.NodePorts = ports
		d.checkNodePorts(s.At("node_ports"), ports)
	}
	if enforced, ok := s.Bool("policies"); ok {
		n.IgnorePolicies = !enforced
	}
	n.ExternalIPs, _ = s.Bool("external_ips")
	d.Network = d.readPlugin(s, n, noPodRange)
}

// MinMTU is the smallest MTU that the network block accepts, in bytes. Every IPv4 host takes packets of this size.
const MinMTU = 576

// LeastMTU returns the smallest MTU that pods can have, in bytes. IPv6 needs more than [MinMTU].
func (n Network) LeastMTU() int {
	if n.HasIPv6() {
		return 1280
	}
	return MinMTU
}

// Overhead returns the most bytes that the flannel backend adds to a packet between nodes.
func (n Network) Overhead() int {
	switch {
	case n.Backend != "vxlan":
		return 0
	case n.HasIPv6():
		return 70
	}
	return 50
}

// RoutedRanges returns the pod ranges whose traffic leaves the cluster without masquerading.
func (n Network) RoutedRanges() []netip.Prefix {
	return slices.DeleteFunc(n.PodRanges(), func(p netip.Prefix) bool {
		return n.Masquerade == "" || n.Masquerade == fmt.Sprint("ipv", familyOf(p.Addr()))
	})
}

func readMasquerade(s hclfile.Section, n Network) string {
	if n.Masquerade = s.Choice("masquerade", "true", "true", "false", "ipv4", "ipv6"); n.Masquerade == "true" {
		return ""
	}
	if len(n.RoutedRanges()) > 0 && n.Backend != "host-gw" {
		s.Errorf(s.At("masquerade"), "Routed pods need host-gw",
			"With VXLAN, other nodes would answer a pod through the tunnel, and reverse path filters drop such traffic. Write backend = \"host-gw\", or remove masquerade.")
	}
	return n.Masquerade
}

// checkNodePorts reads "30000-32767" and refuses ports that the machines themselves need.
func (d *draft) checkNodePorts(at hcl.Range, text string) {
	m := regexp.MustCompile(`^([0-9]{1,5})-([0-9]{1,5})$`).FindStringSubmatch(text)
	if m == nil {
		d.Errorf(at, "Bad port range", "%q is not a range of ports, such as \"30000-32767\".", text)
		return
	}
	lo, _ := strconv.Atoi(m[1]) // at most five digits
	hi, _ := strconv.Atoi(m[2])
	if lo < 1 || hi > 65535 || lo > hi {
		d.Errorf(at, "Bad port range", "%q is not a range of ports: ports go from 1 to 65535, the lower first.", text)
		return
	}
	taken := d.reservedPorts()
	taken[22], taken[layout.APIServerPort] = "SSH", "the API server"
	if p := int(d.Endpoint.Port()); p != 0 && d.LoadBalancer.Kind == VIP {
		taken[p] = "the endpoint"
	}
	if p := d.LoadBalancer.Port; p != 0 {
		taken[p] = "the nodes' own load balancer"
	}
	for port := lo; port <= hi; port++ {
		if who := taken[port]; who != "" {
			d.Errorf(at, "Port range holds a taken port", "Port %d belongs to %s, so Services must not be given it. Use a range clear of it, such as \"30000-32767\".", port, who)
			return
		}
	}
}

func (w writer) network(n Network) {
	w.settings("network", func(b writer) {
		b.plugin(n)
		b.perFamily("pods", CommaList(n.PodRanges()))
		b.perFamily("services", CommaList(n.ServiceRanges()))
		b.text("proxy", n.Proxy)
		b.text("backend", n.Backend)
		b.number("mtu", n.MTU)
		b.text("masquerade", n.Masquerade)
		b.text("dns", n.DNS)
		b.text("node_ports", n.NodePorts)
		if n.HasFlannel() {
			b.body.SetAttributeValue("policies", cty.BoolVal(!n.IgnorePolicies))
		}
		if n.ExternalIPs {
			b.body.SetAttributeValue("external_ips", cty.True)
		}
	})
}
