package policy

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/knftables"
)

const (
	// midstream is a packet of a TCP connection that closeForbidden has closed. Judged as a new connection, a packet of the server's would
	// open it again from the other side.
	midstream = "ct state new tcp flags & (syn | ack) != syn"
	// neighbours is IPv6's counterpart of ARP.
	neighbours = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }"
	// tunnel is flannel's VXLAN. A pod that could send there could wrap a packet with any sender's address.
	tunnel = "udp dport 8472"
)

// family is how nftables names IPv4 or IPv6.
type family struct{ match, addressType string }

func families() []family { return []family{{"ip", "ipv4_addr"}, {"ip6", "ipv6_addr"}} }

func familyOf(a netip.Addr) family {
	if a.Is4() {
		return families()[0]
	}
	return families()[1]
}

// set names this family's half of a set or map.
func (f family) set(name string) string { return name + "-" + f.match }

// fields are where the first packet of a connection has the address of the selected pod, and that of its peer.
func (d direction) fields() (pod, peer string) {
	if d == ingress {
		return "daddr", "saddr"
	}
	return "saddr", "daddr"
}

// filterTable judges the first packet of each connection. A map leads from a pod's address to its chain, and that to the chains of its policies.
//
// The place is after a Service's address has become a pod's, and before the sender is masqueraded. It is postrouting, since packets of IPVS
// never pass the forward hook. Egress and ingress have a hook each, because an accept ends only its own.
func filterTable(r rules) *table {
	t := newTable()
	t.hook("from-pods", knftables.PostroutingHook, "90", "ct state established,related accept", "jump egress")
	t.hook("to-pods", knftables.PostroutingHook, "91", "ct state established,related accept", "fib saddr type local accept", "jump ingress")
	t.hook("to-node", knftables.InputHook, "200", "ct state established,related accept", "jump egress") // after IPVS has taken its packets
	t.hook("reset-closed", knftables.ForwardHook, "10")                                                 // postrouting cannot reject
	t.add("egress", neighbours+" accept")
	t.add("ingress", neighbours+" accept")
	for _, f := range families() {
		t.declare(f.set("local"), f.addressType)
		t.declare(f.set("isolated"), f.addressType)
		for _, field := range []string{"saddr", "daddr"} {
			closed := knftables.Concat(midstream, f.match, field, "@", f.set("isolated"))
			t.add("reset-closed", closed+" reject with tcp reset")
			t.add("egress", closed+" drop")
		}
		t.add("egress", knftables.Concat(tunnel, f.match, "saddr", "@", f.set("local"), "drop"))
		for d := range r.isolated {
			pod, _ := d.fields()
			t.declare(f.set(string(d)), f.addressType+" : verdict")
			t.add(string(d), knftables.Concat(f.match, pod, "vmap", "@", f.set(string(d))))
		}
	}
	for _, address := range r.local {
		t.insert(familyOf(address).set("local"), address.String(), "")
	}
	for d, pods := range r.isolated {
		for address, policies := range pods {
			f := familyOf(address)
			t.insert(f.set("isolated"), address.String(), "")
			t.insert(f.set(string(d)), address.String(), "goto "+podChain(t, d, address, policies))
		}
	}
	return t
}

func podChain(t *table, d direction, address netip.Addr, policies []*policy) string {
	name := fmt.Sprintf("%s-%s", d, strings.ReplaceAll(address.String(), ":", "_"))
	_, peer := d.fields()
	t.add(name, knftables.Concat(familyOf(address).match, peer, address.String(), "accept")) // itself, through its Service
	for _, p := range policies {
		t.add(name, "jump "+policyChain(t, d, p))
	}
	t.add(name, "counter drop")
	return name
}

// policyChain matches peers, and leaves ports to a chain of their own, so that the numbers of both add up and do not multiply.
func policyChain(t *table, d direction, p *policy) string {
	name := fmt.Sprintf("%s-%.100s-%s", d, p.name, digest(p.name)) // the API allows no letters in names that nftables does not
	if _, done := t.chains[name]; done {
		return name
	}
	t.add(name)
	_, peer := d.fields()
	for i, a := range p.allowances {
		verdict := "accept"
		if !a.anyPort {
			verdict = "jump " + portsChain(t, fmt.Sprintf("%s-%d", name, i), a)
		}
		if a.anyPeer {
			t.add(name, verdict)
		}
		for _, g := range a.groups {
			set := peerSet(t, g.key, "", g.addresses, func(a netip.Addr) (family, string) { return familyOf(a), a.String() })
			for _, f := range families() {
				t.add(name, knftables.Concat(f.match, peer, "@", f.set(set), verdict))
			}
		}
		for _, b := range a.blocks {
			t.add(name, blockMatch(b, peer)+" "+verdict)
		}
	}
	return name
}

func portsChain(t *table, name string, a allowance) string {
	t.add(name)
	for _, r := range a.ranges {
		ports := fmt.Sprint(r.first)
		if r.last > r.first {
			ports += fmt.Sprint("-", r.last)
		}
		t.add(name, fmt.Sprintf("meta l4proto %d th dport %s accept", r.protocol, ports))
	}
	for _, n := range a.named {
		set := peerSet(t, n.key, " . inet_service", n.targets, func(a netip.AddrPort) (family, string) {
			return familyOf(a.Addr()), fmt.Sprintf("%s . %d", a.Addr(), a.Port())
		})
		for _, f := range families() {
			t.add(name, fmt.Sprintf("meta l4proto %d %s daddr . th dport @%s accept", n.protocol, f.match, f.set(set)))
		}
	}
	return name
}

// peerSet makes a set for each family, unless another policy has made them for the same key.
func peerSet[T comparable](t *table, key, moreTypes string, members sets.Set[T], element func(T) (family, string)) string {
	name := peerPrefix + digest(key)
	if _, done := t.sets[families()[0].set(name)]; done {
		return name
	}
	for _, f := range families() {
		t.declare(f.set(name), f.addressType+moreTypes)
	}
	for m := range members {
		f, text := element(m)
		t.insert(f.set(name), text, "")
	}
	return name
}

func blockMatch(b block, field string) string {
	address := familyOf(b.cidr.Addr()).match + " " + field
	if len(b.except) == 0 {
		return address + " " + b.cidr.String()
	}
	var except []string
	for _, p := range b.except {
		except = append(except, p.String())
	}
	return fmt.Sprintf("%s %s %[1]s != { %[3]s }", address, b.cidr, strings.Join(except, ", "))
}

// digest is long enough that nobody finds a selector with the same one as another user's.
func digest(text string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(text))) }
