package policy

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/knftables"
)

const (
	// midstream is a packet of a TCP connection that closeConnections has closed. Judged as a new connection, a packet of the server's would
	// open it again from the other side.
	midstream = "ct state new tcp flags & (syn | ack) != syn"
	// neighbours is IPv6's counterpart of ARP. A packet that was routed has a lower hop limit.
	neighbours = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 hoplimit 255"
	// tunnelPort is that of slipway-network's VXLAN. A pod that could send there could wrap a packet with any sender's address.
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

// podChain drops what none of a pod's policies accepts.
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

// policyChain is shared by all pods that the policy selects.
func policyChain(t *table, d direction, p *policy) string {
	name := fmt.Sprintf("%s-%.100s-%s", d, p.name, digest(p.name)) // nftables accepts every letter that the API does
	if _, done := t.chains[name]; !done {
		t.add(name)
		for i, a := range p.allowances {
			t.add(name, "jump "+peersChain(t, fmt.Sprint(name, "-", i), d, a))
		}
	}
	return name
}

// peersChain leaves for the chain of ports at the first peer that matches. So the numbers of both add up, and do not multiply.
func peersChain(t *table, name string, d direction, a allowance) string {
	t.add(name)
	_, peer := d.fields()
	verdict := "accept"
	if !a.anyPort {
		verdict = "goto " + portsChain(t, name+"-ports", a)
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
	for _, b := range a.blocks.Ranges() {
		addresses := b.From().String()
		if b.To() != b.From() {
			addresses = b.String()
		}
		t.add(name, knftables.Concat(familyOf(b.From()).match, peer, addresses, verdict))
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

// digest is long enough that nobody finds a selector with the same one as another user's.
func digest(text string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(text))) }

// unicast matches a frame for a single receiver.
const unicast = "ether daddr & 01:00:00:00:00:00 == 00:00:00:00:00:00"

// bridgeTable ties each pod to its addresses. A pod with NET_RAW, which is the default, can send any frame.
// It could take the traffic of a neighbour, or its rights in a policy.
func bridgeTable(r rules, attached []*attachment) *table {
	t := newTable()
	t.declare("pods", "ifname")
	for d := range r.isolated {
		t.declare(string(d), "ifname")
	}
	t.declare("own-link-local", "ifname . ipv6_addr")
	t.declare("own-mac", "ifname . ether_addr")
	for _, f := range families() {
		t.declare(f.set("own"), "ifname . "+f.addressType)
	}
	t.hook("from-pods", knftables.PreroutingHook, "-200",
		"iifname != @pods accept",
		"ether type != { ip, ip6, arp } counter drop", // the filter table never sees a frame with a VLAN tag
		"iifname . ether saddr != @own-mac counter drop",
		"iifname . ip saddr @own-ip accept",
		"iifname . arp saddr ip @own-ip accept",
		"icmpv6 type nd-neighbor-advert jump adverts",
		"iifname . ip6 saddr @own-ip6 accept",
		"icmpv6 type nd-neighbor-solicit iifname . ip6 saddr @own-link-local accept",
		"counter drop", // also all between link-local addresses, which pods have without IPv6, too
	)
	// The filter table takes the address in a packet for its receiver. That is wrong for a broadcast, and for a frame to the MAC address of another pod.
	t.hook("to-pods", knftables.ForwardHook, "-200",
		"iifname != @egress oifname != @ingress accept",
		"oifname . ip daddr @own-ip accept",
		"oifname . ip6 daddr @own-ip6 accept",
		"ether type arp accept",
		neighbours+" accept",
		"counter drop",
	)
	// The bridge forgets the MAC address of a silent pod, and then sends the next frame for it to all ports.
	t.hook("only-own-frames", knftables.PostroutingHook, "-200",
		"oifname @pods "+unicast+" oifname . ether daddr != @own-mac drop",
	)
	for _, a := range attached {
		port := strconv.Quote(a.port)
		t.insert("pods", port, "")
		t.insert("own-mac", port+" . "+a.mac.String(), "")
		t.insert("own-link-local", port+" . "+linkLocalOf(a.mac).String(), "")
		for _, address := range a.addresses {
			t.insert(familyOf(address).set("own"), port+" . "+address.String(), "")
			if address.Is6() { // the target of an advertisement, which may differ from its source: RFC 4861, section 4.4
				t.add("adverts", fmt.Sprintf("iifname %s @th,64,128 %#x return", port, address.AsSlice()))
			}
			for d, pods := range r.isolated {
				if _, isolated := pods[address]; isolated {
					t.insert(string(d), port, "")
				}
			}
		}
	}
	t.add("adverts", "counter drop")
	return t
}

// linkLocalOf returns the address that the kernel derives from mac (RFC 4291, appendix A).
func linkLocalOf(mac net.HardwareAddr) netip.Addr {
	var m [6]byte
	copy(m[:], mac)
	return netip.AddrFrom16([16]byte{0xfe, 0x80, 8: m[0] ^ 2, m[1], m[2], 0xff, 0xfe, m[3], m[4], m[5]})
}

// ignoreLinkLocal keeps the bridge from learning MAC addresses from frames to 01:80:c2:00:00:0x. Those pass no hook of the bridge, so one of them
// with another pod's MAC address would get a pod all of the other's traffic.
func ignoreLinkLocal(bridge string) error {
	const noLinkLocalLearn = 1 << 0 // BR_BOOLOPT_NO_LL_LEARN, as value and as mask
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated("bridge"))
	info.AddRtAttr(nl.IFLA_INFO_DATA, nil).AddRtAttr(unix.IFLA_BR_MULTI_BOOLOPT, slices.Repeat(nl.Uint32Attr(noLinkLocalLearn), 2))
	request := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK)
	request.AddData(nl.NewIfInfomsg(unix.AF_UNSPEC))
	request.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(bridge)))
	request.AddData(info)
	if _, err := request.Execute(unix.NETLINK_ROUTE, 0); err != nil && !errors.Is(err, unix.ENODEV) { // the first pod makes the bridge
		return fmt.Errorf("set no_linklocal_learn of %s: %w", bridge, err)
	}
	return nil
}
