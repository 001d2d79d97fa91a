package policy

import (
	"net/netip"
	"strconv"

	"sigs.k8s.io/knftables"
)

const (
	// midstream is a packet of a TCP connection that closeConnections has closed. Judged as a new connection, a packet of the server's would
	// open it again from the other side.
	midstream = "ct state new tcp flags & (syn | ack) != syn"
	// neighbours is IPv6's counterpart of ARP. A packet that was routed has a lower hop limit.
	neighbours = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 hoplimit 255"
	// tunnelPort is that of flannel's VXLAN. A pod that could send there could wrap a packet with any sender's address.
	tunnelPort = 8472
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
func filterTable(r rules, attached []*attachment) *table {
	t := newTable()
	// What has passed bridgeTable comes from the bridge. Only frames to link-local MAC addresses come from a port itself.
	t.hook("past-the-bridge", knftables.PreroutingHook, "-450", "iifname @ports counter drop")
	t.declare("ports", "ifname")
	for _, a := range attached {
		t.insert("ports", strconv.Quote(a.port), "")
	}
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
		t.add("egress", knftables.Concat("udp dport", tunnelPort, f.match, "saddr", "@", f.set("local"), "drop"))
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
