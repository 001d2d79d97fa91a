package config

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/hcl/v2"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// AddressPool is an address_pool block: the addresses that Services of type LoadBalancer can get.
type AddressPool struct {
	Name   string
	Ranges []AddressRange // in the file's order; none overlap
	Peers  []Peer         // BGP routers to announce the addresses to; without any, a node answers ARP
}

// AddressRange is an inclusive range of IP addresses.
type AddressRange struct{ First, Last netip.Addr }

// String returns the range as "FIRST-LAST", the form that the cluster file and MetalLB use.
func (r AddressRange) String() string { return r.First.String() + "-" + r.Last.String() }

func (r AddressRange) overlaps(o AddressRange) bool {
	return r.First.Compare(o.Last) <= 0 && o.First.Compare(r.Last) <= 0
}

// taken is a range of addresses that is in use, so that no pool may contain it.
type taken struct {
	AddressRange
	what    string
	at      hcl.Range
	forward bool // a BGP router may have this address, because it forwards to the cluster
}

// readAddressPools reads the address_pool blocks. The nodes and the network must have been read.
func (d *draft) readAddressPools(top hclfile.Section) {
	if top.Block == nil {
		return
	}
	others, names, routers := d.takenAddresses(), map[string]bool{}, map[netip.Addr]declaredPeer{}
	for _, b := range top.Block.All("address_pool") {
		s, p := top.Of(b), AddressPool{Name: b.Label}
		if wrong := validation.IsDNS1123Label(p.Name); len(wrong) > 0 && !b.Unlabelled() {
			d.Errorf(b.LabelRange, "Bad pool name", "%q is not a name for a pool: expected lower-case letters, digits and -, at most 63, such as public.", p.Name)
		} else if names[p.Name] {
			d.Errorf(b.LabelRange, "Second address_pool block of that name", "There is a pool %q already. Write all its addresses into one block.", p.Name)
		}
		names[p.Name] = true
		items, ok := s.List("addresses")
		if ok && len(items) == 0 {
			d.Errorf(s.At("addresses"), "Empty pool", "The pool has no addresses. Expected some, such as [\"10.0.0.200-10.0.0.220\"]; or remove the block.")
		}
		for _, it := range items {
			r, wrong := parseRange(it.Value)
			if wrong != "" {
				d.Errorf(it.At, "Bad addresses", "%s", wrong)
				continue
			}
			if want := family(d.Nodes); want != 0 && familyOf(r.First) != want && !d.Network.IsDualStack() {
				d.Errorf(it.At, "Mixed address families", "%s is IPv%d while the nodes' addresses are IPv%d. Use the nodes' family.", it.Value, familyOf(r.First), want)
				continue
			}
			if i := slices.IndexFunc(others, func(o taken) bool { return o.overlaps(r) }); i >= 0 {
				d.Errorf(it.At, "Addresses taken", "%s overlaps %s (%s). Choose addresses that nothing else has.", it.Value, others[i].what, d.Line(others[i].at))
				continue
			}
			p.Ranges = append(p.Ranges, r)
			others = append(others, taken{r, it.Value + " of the pool " + p.Name, it.At, false})
		}
		p.Peers = d.readPeers(s, p.Ranges, routers)
		d.AddressPools = append(d.AddressPools, p)
	}
	for router, declared := range routers {
		if i := slices.IndexFunc(others, func(o taken) bool { return !o.forward && o.overlaps(AddressRange{router, router}) }); i >= 0 {
			d.Errorf(declared.at, "Not a router", "%s overlaps %s (%s). Expected the address of a router.", router, others[i].what, d.Line(others[i].at))
		}
	}
}

// takenAddresses returns the addresses of the nodes and the endpoint, and the ranges of pods and Services.
func (d *draft) takenAddresses() (out []taken) {
	one := func(a netip.Addr, what string, at hcl.Range, forward bool) {
		if a.IsValid() {
			out = append(out, taken{AddressRange{a, a}, what, at, forward})
		}
	}
	for i, n := range d.Nodes {
		for _, a := range n.Addresses() {
			one(a, "the address "+a.String()+" of node "+n.Name, d.nodes[i].address, false)
		}
		if a, err := netip.ParseAddr(n.SSHAddress); err == nil {
			one(a, "the ssh_address "+n.SSHAddress+" of node "+n.Name, d.nodes[i].head, true)
		}
	}
	one(d.Endpoint.Addr(), "the endpoint "+d.Endpoint.Addr().String(), d.endpointAt, d.LoadBalancer.Kind == External)
	for _, p := range d.Network.PodRanges() {
		out = append(out, taken{rangeOf(p), "the range of pods, " + p.String(), d.podsAt, false})
	}
	for _, p := range d.Network.ServiceRanges() {
		out = append(out, taken{rangeOf(p), "the range of services, " + p.String(), d.servicesAt, false})
	}
	return out
}

// parseRange reads FIRST-LAST, one address, or a range in CIDR form.
func parseRange(text string) (r AddressRange, wrong string) {
	const form = "expected FIRST-LAST, one address, or a range in CIDR form, such as 10.0.0.200-10.0.0.220, 10.0.0.200 or 10.0.0.192/27."
	if p, err := netip.ParsePrefix(text); err == nil {
		if p != p.Masked() {
			return r, text + " has bits set beyond its prefix. Did you mean " + p.Masked().String() + "?"
		}
		r = rangeOf(p)
	} else {
		first, last, found := strings.Cut(text, "-")
		if !found {
			last = first
		}
		a, errFirst := netip.ParseAddr(strings.TrimSpace(first))
		b, errLast := netip.ParseAddr(strings.TrimSpace(last))
		if errFirst != nil || errLast != nil || familyOf(a) != familyOf(b) {
			return r, "These are no addresses: " + form
		}
		if b.Less(a) {
			return r, "The last address, " + b.String() + ", comes before the first: " + form
		}
		r = AddressRange{a, b}
	}
	for _, a := range []netip.Addr{r.First, r.Last} {
		if wrong := unusable(a); wrong != "" {
			return r, wrong
		}
	}
	return r, ""
}

// rangeOf returns the range of all addresses in p.
func rangeOf(p netip.Prefix) AddressRange {
	last := p.Masked().Addr().AsSlice()
	for bit := p.Bits(); bit < len(last)*8; bit++ {
		last[bit/8] |= 0x80 >> (bit % 8)
	}
	a, _ := netip.AddrFromSlice(last) // of the right length
	return AddressRange{p.Masked().Addr(), a}
}

func (w writer) addressPool(p AddressPool) {
	var ranges []string
	for _, r := range p.Ranges {
		ranges = append(ranges, r.String())
	}
	b := w.block("address_pool", p.Name)
	b.texts("addresses", ranges)
	for _, peer := range p.Peers {
		b.peer(peer)
	}
}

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
				d.Errorf(it.At, "Router named twice", "The pool has the router %s already (%s).", router, d.Line(before.at))
				continue
			case known && !reflect.DeepEqual(before.Peer, p):
				d.Errorf(it.At, "Other settings for the same router", "A node has one session with %s, for all pools. Write the same settings here as for %s.", router, d.Line(before.at))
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
	if s.Has("nodes") && d.knowsAllNodes() && !slices.ContainsFunc(d.Nodes, p.Selects) {
		d.Errorf(s.At("nodes"), "No node for the routers", "No control plane or worker in this file has these labels, so nobody would announce the addresses there. Add them to a node's labels.")
	}
	p.ASN, _ = s.Int("asn", 1, 1<<32-2, "The cluster's autonomous system number")
	p.RouterASN, _ = s.Int("router_asn", 1, 1<<32-2, "The routers' autonomous system number")
	if hold, ok := s.Duration("hold_time", 3*time.Second, time.Hour); ok {
		p.HoldTime = hold
	}
	p.PasswordFile, _ = s.Secret("password_file", "password file", d.opts.ifNeeded(bgpPassword))
	p.MD5 = s.Choice("authentication", "", "md5") != ""
	if p.MD5 && (!s.Has("password_file") || s.IsNull("password_file")) && !d.opts.OnNode { // the cluster has it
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
