package config

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// LBKind is the kind of load balancer in front of the API servers.
type LBKind string

// The kinds of load balancer.
const (
	VIP       LBKind = "vip"        // HAProxy and keepalived with a virtual IP, on control planes or load-balancer nodes
	NodeLocal LBKind = "node_local" // HAProxy on every node, listening on loopback
	External  LBKind = "external"   // a load balancer that the user runs
	Direct    LBKind = "direct"     // no load balancer: the endpoint is the only control plane
)

// LoadBalancing is the load_balancer block: how clients reach the API servers.
type LoadBalancing struct {
	Kind      LBKind
	Name      string // vip: the DNS name by which people reach the endpoint; machines use its address
	Interface string // vip: "" to use the interface that holds the node's address
	RouterID  int    // vip: VRRP virtual router id, 1 to 255
	Port      int    // node_local: the port on loopback
}

// Defaults of the load_balancer block.
const (
	defaultRouterID = 51
)

func lbKinds() []string { return []string{string(VIP), string(NodeLocal), string(External)} }

// lbSettings are the attributes that each kind understands.
func lbSettings(kind LBKind) []string {
	switch kind {
	case VIP:
		return []string{"address", "interface", "router_id"}
	case NodeLocal:
		return []string{"port"}
	}
	return nil
}

// readLoadBalancer reads load_balancer "vip" | "node_local" | "external". Without the block
// clients reach the one API server directly.
func (d *draft) readLoadBalancer(s hclfile.Section) {
	if s.Block == nil {
		d.LoadBalancer.Kind = Direct
		return
	}
	kind := s.Block.Label
	if s.Block.Unlabelled() {
		d.unsure = true
		return
	}
	if !slices.Contains(lbKinds(), kind) {
		d.Errorf(s.Block.LabelRange, "Unknown load balancer", "A load balancer is %s, and this is %q.%s Leave the block out for a single control plane without one.",
			hclfile.AnyOf(lbKinds()), kind, hclfile.Suggest(kind, lbKinds()))
		d.unsure = true
		return
	}
	lb := LoadBalancing{Kind: LBKind(kind)}
	settings := lbSettings(lb.Kind)
	for _, name := range s.Attributes() {
		if s.Has(name) && !slices.Contains(settings, name) {
			d.Errorf(s.NameAt(name), "Setting of another load balancer", "load_balancer %q takes no %s.%s", kind, name, hclfile.ListValid("attributes", settings))
		}
	}
	if slices.Contains(settings, "address") {
		lb.Name = d.readSharedAddress(s)
	}
	if slices.Contains(settings, "interface") {
		lb.Interface = interfaceName(s, "interface")
	}
	if slices.Contains(settings, "router_id") {
		lb.RouterID = defaultRouterID
		if id, ok := s.Int("router_id", 1, 255, "A VRRP router id"); ok {
			lb.RouterID = id
		}
	}
	if slices.Contains(settings, "port") {
		lb.Port = d.localPort(s)
	}
	d.LoadBalancer = lb
}

// readSharedAddress puts the address of a vip block in the place of the endpoint's name, and returns that name.
func (d *draft) readSharedAddress(s hclfile.Section) (name string) {
	text, ok := s.Text("address")
	if !ok {
		isUnreadable := s.Has("address") && !s.IsNull("address")
		d.unsure = d.unsure || isUnreadable
		return ""
	}
	address, err := netip.ParseAddr(text)
	switch {
	case err != nil:
		s.Errorf(s.At("address"), "Bad address", "%q is no IP address. Expected the one that the endpoint's name leads to, without a port, such as \"10.0.0.100\".", text)
	case unusable(address) != "":
		s.Errorf(s.At("address"), "Bad address", "%s", unusable(address))
	case d.Endpoint.IsValid() && d.Endpoint.Addr() != address:
		s.Errorf(s.At("address"), "Two shared addresses", "The endpoint is %s, and the machines hold that. Remove address, or make the endpoint a DNS name.", d.Endpoint.Addr())
	default:
		name, d.EndpointName = d.EndpointName, ""
		d.Endpoint = netip.AddrPortFrom(address, cmp.Or(d.Endpoint.Port(), layout.APIServerPort))
		return name
	}
	d.unsure = true
	return ""
}

func (d *draft) localPort(s hclfile.Section) int {
	port, ok := s.Int("port", 1, 65535, "A port")
	if !ok {
		return layout.NodeLocalPort
	}
	if who := d.reservedPorts()[port]; who != "" {
		s.Errorf(s.At("port"), "Port taken", "Port %d belongs to %s on a Kubernetes node. Use another, such as %d.", port, who, layout.NodeLocalPort)
	}
	return port
}

// interfaceName reads the name of a network interface as Linux allows it, less what a shell or a
// configuration file would trip over.
func interfaceName(s hclfile.Section, attr string) string {
	name, ok := s.Text(attr)
	if !ok {
		return ""
	}
	if !regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.@-]{0,14}$`).MatchString(name) || name == "." || name == ".." {
		s.Errorf(s.At(attr), "Bad interface name", "%q is not the name of a network interface: expected up to 15 letters, digits and _ . @ -, such as eth0 or bond0.100.", name)
		return ""
	}
	return name
}

func (w writer) loadBalancer(c *Cluster) {
	lb := c.LoadBalancer
	if lb.Kind == Direct {
		return
	}
	b := w.block("load_balancer", string(lb.Kind))
	if lb.Name != "" {
		b.text("address", c.Endpoint.Addr().String())
	}
	b.text("interface", lb.Interface)
	b.number("router_id", lb.RouterID)
	b.number("port", lb.Port)
}
