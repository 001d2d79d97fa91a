package flannel

import (
	"context"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/repair"
)

// watchKernel returns a channel that signals whenever the kernel may have lost what [router.sync] writes, until ctx
// ends.
func (r *router) watchKernel(ctx context.Context) (<-chan struct{}, error) {
	groups := []uint{unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV4_NETCONF}
	if r.family() == ipv6 {
		groups = []uint{unix.RTNLGRP_IPV6_IFADDR, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV6_NETCONF}
	}
	return repair.Watch(ctx, unix.NETLINK_ROUTE, r.concerns, append(groups, unix.RTNLGRP_LINK, unix.RTNLGRP_NEIGH)...)
}

// concerns reports whether a notification is a reason to sync. It is true for one that cannot be parsed. Changes of
// interfaces and addresses count, because the kernel deletes their routes without a notification.
func (r *router) concerns(m syscall.NetlinkMessage) bool {
	switch m.Header.Type {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		link, err := netlink.LinkDeserialize(nil, m.Data)
		return err != nil || slices.Contains([]string{r.iface, r.family().tunnel, podBridge}, link.Attrs().Name)
	case unix.RTM_NEWROUTE, unix.RTM_DELROUTE: // a routing daemon may change many others
		attributes, err := syscall.ParseNetlinkRouteAttr(&m)
		return err != nil || slices.ContainsFunc(attributes, func(a syscall.NetlinkRouteAttr) bool {
			to, _ := netip.AddrFromSlice(a.Value)
			return a.Attr.Type == unix.RTA_DST && r.network.Contains(to)
		})
	case unix.RTM_NEWNEIGH, unix.RTM_DELNEIGH: // those of other interfaces change all the time
		entry, err := netlink.NeighDeserialize(m.Data)
		return err != nil || int64(entry.LinkIndex) == r.tunnelIndex.Load()
	}
	return m.Header.Type != unix.RTM_GETNEIGH // that is a request for an ARP daemon
}
