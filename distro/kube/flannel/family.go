package flannel

import (
	"net/netip"

	"github.com/coreos/go-iptables/iptables"
	"golang.org/x/sys/unix"
	"sigs.k8s.io/knftables"
)

// family holds what differs between IPv4 and IPv6. The names of devices and tables are upstream's.
type family struct {
	name      string // as in /proc/sys/net
	af        int    // the kernel's number
	tunnel    string // the VXLAN device
	ipHeader  int    // bytes
	leastMTU  int    // every host takes packets of this size
	multicast string

	routeMetric, prefixMetric int // the kernel's defaults for a new route, and for the route of an address

	nftables knftables.Family
	iptables iptables.Protocol
}

var (
	ipv4 = family{
		name: "ipv4", af: unix.AF_INET, tunnel: "flannel.1", ipHeader: 20, leastMTU: 576, multicast: "224.0.0.0/4",
		nftables: knftables.IPv4Family, iptables: iptables.ProtocolIPv4,
	}
	ipv6 = family{
		name: "ipv6", af: unix.AF_INET6, tunnel: "flannel-v6.1", ipHeader: 40, leastMTU: 1280, multicast: "ff00::/8",
		routeMetric: 1024, prefixMetric: 256, nftables: knftables.IPv6Family, iptables: iptables.ProtocolIPv6,
	}
)

func familyOf(a netip.Addr) family {
	if a.Is6() {
		return ipv6
	}
	return ipv4
}

// table returns the name of flannel's table in nftables. Our rules replace those of a flannel that ran on the node before.
func (f family) table() string { return "flannel-" + f.name }
