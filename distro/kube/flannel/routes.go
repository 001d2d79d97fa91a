package flannel

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
)

// route is a route through a gateway, in the main table.
type route struct {
	to     netip.Prefix
	via    netip.Addr
	link   int // index of the interface
	onLink bool
}

func (r route) toNetlink() *netlink.Route {
	out := &netlink.Route{Dst: ipNetOf(r.to), Gw: r.via.AsSlice(), LinkIndex: r.link}
	if r.onLink {
		out.SetFlag(netlink.FLAG_ONLINK)
	}
	return out
}

// listRoutes returns the routes of the kind that flannel makes. Those of DHCP clients and routing daemons have another protocol.
func listRoutes(f family) ([]route, error) {
	all, err := netdump.Routes(f.af)
	if err != nil {
		return nil, fmt.Errorf("list routes: %w", err)
	}
	var routes []route
	for _, r := range all {
		if r.Dst != nil && r.Gw != nil && r.Protocol == unix.RTPROT_BOOT && r.Priority == f.routeMetric {
			routes = append(routes, route{to: prefixOf(r.Dst), via: addrOf(r.Gw), link: r.LinkIndex, onLink: r.Flags&unix.RTNH_F_ONLINK != 0})
		}
	}
	return routes, nil
}

// syncRoutes writes the wanted routes that are not present, and deletes the present ones that are not wanted. A route to the same range is
// replaced in one step. It goes on after a failure.
func syncRoutes(present, wanted []route) error {
	stale := map[route]bool{}
	for _, r := range present {
		stale[r] = true
	}
	var failures []error
	for _, r := range wanted {
		if stale[r] {
			delete(stale, r)
		} else if err := netlink.RouteReplace(r.toNetlink()); err != nil {
			failures = append(failures, fmt.Errorf("add the route to %s via %s: %w", r.to, r.via, err))
		}
	}
	for r := range stale {
		if err := netlink.RouteDel(r.toNetlink()); err != nil && !errors.Is(err, unix.ESRCH) {
			failures = append(failures, fmt.Errorf("delete the route to %s via %s: %w", r.to, r.via, err))
		}
	}
	return errors.Join(failures...)
}

func addrOf(address net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(address) // zero for nil
	return a.Unmap()
}

func prefixOf(n *net.IPNet) netip.Prefix {
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addrOf(n.IP), bits)
}

func ipNetOf(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
