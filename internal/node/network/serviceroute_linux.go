package network

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// serviceRouteMetric lets any route of the owner's to the same range win.
const serviceRouteMetric = 4096

// AddServiceRoute adds a route to the service range through the named interface, or replaces it. Without any route to
// an address, connect fails before kube-proxy's rules see a packet. Those rules choose the real way.
func AddServiceRoute(services netip.Prefix, device string) error {
	route, err := findServiceRoute(services, device)
	if err == nil {
		err = netlink.RouteReplace(route)
	}
	if err != nil {
		return fmt.Errorf("add the route to %s through %s: %w", services, device, err)
	}
	return nil
}

// DeleteServiceRoute undoes [AddServiceRoute]. A missing route is no error.
func DeleteServiceRoute(services netip.Prefix, device string) error {
	route, err := findServiceRoute(services, device)
	if err == nil {
		err = netlink.RouteDel(route)
	}
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("delete the route to %s through %s: %w", services, device, err)
	}
	return nil
}

func findServiceRoute(services netip.Prefix, device string) (*netlink.Route, error) {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil, err
	}
	return &netlink.Route{
		Dst:       &net.IPNet{IP: services.Addr().AsSlice(), Mask: net.CIDRMask(services.Bits(), services.Addr().BitLen())},
		LinkIndex: link.Attrs().Index, Scope: netlink.SCOPE_LINK, Priority: serviceRouteMetric,
	}, nil
}
