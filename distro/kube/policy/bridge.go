package policy

import (
	"strconv"

	"sigs.k8s.io/knftables"
)

// bridgeTable ties each pod to its addresses. Policies know pods by address, and a pod with NET_RAW, which is the default, can send any frame.
func bridgeTable(r rules, attached []*attachment) *table {
	t := newTable()
	t.declare("pods", "ifname")
	t.declare("isolated", "ifname")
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
		"iifname . ip6 saddr @own-ip6 accept",
		"icmpv6 type nd-neighbor-solicit ip6 saddr fe80::/10 accept",
		"counter drop", // also all between link-local addresses, which pods have without IPv6, too
	)
	// A broadcast or multicast is not for the address by which the filter table finds a pod.
	t.hook("to-pods", knftables.ForwardHook, "-200",
		"oifname != @isolated accept",
		"oifname . ip daddr @own-ip accept",
		"oifname . ip6 daddr @own-ip6 accept",
		"ether type arp accept",
		neighbours+" accept",
		"counter drop",
	)
	for _, a := range attached {
		port := strconv.Quote(a.port)
		t.insert("pods", port, "")
		t.insert("own-mac", port+" . "+a.mac.String(), "")
		for _, address := range a.addresses {
			t.insert(familyOf(address).set("own"), port+" . "+address.String(), "")
			if _, isolated := r.isolated[ingress][address]; isolated {
				t.insert("isolated", port, "")
			}
		}
	}
	return t
}
