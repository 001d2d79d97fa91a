package policy

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"sigs.k8s.io/knftables"
)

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
