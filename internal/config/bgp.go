package config

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Peer is a BGP router to which nodes announce the addresses of an [AddressPool].
type Peer struct {
	Router         netip.Addr        // IPv4
	ASN, RouterASN int               // autonomous system numbers of the cluster and of the router
	HoldTime       time.Duration     // how long the router keeps the routes of a silent node
	Nodes          map[string]string // labels of the nodes that peer with the router; nil for all
	MD5            bool              // the session uses TCP MD5 authentication
	PasswordFile   string            // absolute path on the operator's machine; "" in a stored declaration
}

// Selects reports whether node n peers with the router: n is no load-balancer node, and has all labels in p.Nodes.
func (p Peer) Selects(n Node) bool { return n.isOneOf(p.Nodes) }

// Peers returns the BGP peers of all pools in the file's order, with each router once.
func Peers(pools []AddressPool) (out []Peer) {
	for _, pool := range pools {
		for _, p := range pool.Peers {
			if !slices.ContainsFunc(out, func(o Peer) bool { return o.Router == p.Router }) {
				out = append(out, p)
			}
		}
	}
	return out
}

// defaultHoldTime is three times the shortest interval that BGP knows. Routers send traffic to a dead node for that long.
const defaultHoldTime = 9 * time.Second

// declaredPeer is a [Peer] with its pool and its source position.
type declaredPeer struct {
	Peer
	pool string
	at   hcl.Range
}

// readPeers reads the bgp blocks of a pool. The routers of all pools are kept in seen.
func (d *draft) readPeers(pool hclfile.Section, ranges []AddressRange, seen map[netip.Addr]declaredPeer) (out []Peer) {
	for _, b := range pool.Block.All("bgp") {
		s := pool.Of(b)
		if slices.ContainsFunc(ranges, func(r AddressRange) bool { return r.First.Is6() }) {
			d.Errorf(s.Head(), "BGP with IPv6", "MetalLB announces only IPv4 addresses by BGP, and this pool has IPv6 addresses. Remove the block, and choose addresses in the nodes' own network.")
		}
		p := d.readSession(s)
		routers, ok := s.List("routers")
		if ok && len(routers) == 0 {
			d.Errorf(s.At("routers"), "No routers", "Expected the address of one router or more, such as [\"10.0.0.1\"]; or remove the block.")
		}
		for _, it := range routers {
			router, wrong := parseRouter(it.Value)
			if wrong != "" {
				d.Errorf(it.At, "Bad router", "%s", wrong)
				continue
			}
			p.Router = router
			before, known := seen[router]
			switch {
			case known && before.pool == pool.Block.Label:
				d.Errorf(it.At, "Router named twice", "The pool has the router %s already (line %d).", router, before.at.Start.Line)
				continue
			case known && !reflect.DeepEqual(before.Peer, p):
				d.Errorf(it.At, "Other settings for the same router", "A node has one session with %s, for all pools. Write the same settings here as for line %d.", router, before.at.Start.Line)
				continue
			case !known:
				seen[router] = declaredPeer{p, pool.Block.Label, it.At}
			}
			out = append(out, p)
		}
	}
	return out
}

// readSession reads what is the same for all routers of a bgp block.
func (d *draft) readSession(s hclfile.Section) Peer {
	// Routers refuse 0 and the last one, 4294967295.
	p := Peer{HoldTime: defaultHoldTime, Nodes: selector(s)}
	if s.Has("nodes") && !d.partial && !d.opts.NoSSH && !slices.ContainsFunc(d.Nodes, p.Selects) {
		d.Errorf(s.At("nodes"), "No node for the routers", "No control plane or worker in this file has these labels, so nobody would announce the addresses there. Add them to a node's labels.")
	}
	p.ASN, _ = s.Int("asn", 1, 1<<32-2, "The cluster's autonomous system number")
	p.RouterASN, _ = s.Int("router_asn", 1, 1<<32-2, "The routers' autonomous system number")
	if hold, ok := s.Duration("hold_time", 3*time.Second, time.Hour); ok {
		p.HoldTime = hold
	}
	p.PasswordFile, _ = s.File("password_file", "password file", bgpPassword)
	p.MD5 = s.Choice("authentication", "", "md5") != ""
	if p.MD5 && (!s.Has("password_file") || s.IsNull("password_file")) && !d.opts.NoSSH { // the cluster has it
		d.Errorf(s.At("authentication"), "Authentication without a password", "Write the password that the routers expect into a file of mode 0600, and name that in password_file.")
	}
	p.MD5 = p.MD5 || p.PasswordFile != ""
	if d.Places.RouterPassword.Empty() && p.PasswordFile != "" {
		d.Places.RouterPassword = s.At("password_file")
	}
	return p
}

func parseRouter(text string) (a netip.Addr, wrong string) {
	a, err := netip.ParseAddr(text)
	switch {
	case err != nil:
		return a, fmt.Sprintf("%q is not an IP address. Expected that of a router, such as 10.0.0.1.", text)
	case unusable(a) != "":
		return a, unusable(a)
	case !a.Is4():
		return a, a.String() + " is IPv6. MetalLB speaks BGP by IPv4 only: expected the router's IPv4 address."
	}
	return a, ""
}

// maxMD5 is the kernel's limit for a TCP MD5 password, in bytes.
const maxMD5 = 80

func bgpPassword(path string) error {
	password, err := ReadPassword(path)
	if err == nil && len(password) > maxMD5 {
		err = fmt.Errorf("the password has %d bytes, and BGP takes at most %d", len(password), maxMD5)
	}
	return err
}

func (w writer) peer(p Peer) {
	b := w.block("bgp")
	b.number("asn", p.ASN)
	b.number("router_asn", p.RouterASN)
	b.texts("routers", []string{p.Router.String()})
	b.duration("hold_time", p.HoldTime)
	b.pairs("nodes", p.Nodes)
	if p.MD5 {
		b.text("authentication", "md5")
	}
}
