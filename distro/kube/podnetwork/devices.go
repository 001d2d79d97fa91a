package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/distro/kube/repair"
	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// repairDevices makes sure that the tunnel exists, that it and the bridge are up and have their addresses, and that the
// machine forwards packets. The CNI plugin creates the bridge. repairDevices goes on after a failure.
func (r *router) repairDevices() error {
	f, first := r.family(), r.own.Subnet.Addr()
	forwarders := []string{"all"}
	if f == ipv4 { // an interface's own setting does not stop IPv6
		forwarders = append(forwarders, r.iface, podBridge, f.tunnel)
	}
	failures := []error{enableForwarding(f, forwarders)}
	if r.own.Backend == subnetlease.VXLAN {
		failures = append(failures, ensureTunnel(r.own, r.iface))
		failures = append(failures, r.repairDevice(f.tunnel, netip.PrefixFrom(first, first.BitLen())))
	}
	if f == ipv6 { // packets for the rest of the range must not return to the router that has sent them
		err := netlink.RouteAdd(&netlink.Route{Dst: ipNetOf(r.own.Subnet), Type: unix.RTN_UNREACHABLE})
		if err != nil && !errors.Is(err, unix.EEXIST) {
			failures = append(failures, fmt.Errorf("mark the unused part of %s as unreachable: %w", r.own.Subnet, err))
		}
	}
	return errors.Join(append(failures, r.repairDevice(podBridge, bridgeAddress(r.own.Subnet)))...)
}

// bridgeAddress returns the gateway of the pods in a node's range, with the length of their subnet. For IPv6, that has
// only 512 addresses. Packets to the unused addresses of a /64 could fill the kernel's table of 1,024 neighbours.
func bridgeAddress(subnet netip.Prefix) netip.Prefix {
	if subnet.Addr().Is6() {
		return netip.PrefixFrom(subnet.Addr().Next(), max(subnet.Bits(), 119))
	}
	return netip.PrefixFrom(subnet.Addr().Next(), subnet.Bits())
}

// repairDevice brings the named device up if it exists, and makes address its only one in the pod network.
func (r *router) repairDevice(name string, address netip.Prefix) error {
	link, err := findLink(name)
	if link == nil {
		return err
	}
	if link.Attrs().Flags&net.FlagUp == 0 {
		if err := netlink.LinkSetUp(link); err != nil {
			return fmt.Errorf("bring %s up: %w", name, err)
		}
	}
	present, err := netdump.Addresses(link, r.family().af)
	if err != nil {
		return fmt.Errorf("list the addresses of %s: %w", name, err)
	}
	found := false
	for _, a := range present {
		if has := prefixOf(a.IPNet); has == address {
			found = true
		} else if r.network.Contains(has.Addr()) { // another node may get that range
			if err := netlink.AddrDel(link, &a); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
				return fmt.Errorf("delete the address %s from %s: %w", has, name, err)
			}
		}
	}
	if !found && name == podBridge {
		// A bridge takes the lowest MAC of its ports until one is set. The plugin sets it only if it adds the address.
		if err := netlink.LinkSetHardwareAddr(link, link.Attrs().HardwareAddr); err != nil {
			return fmt.Errorf("set the MAC of %s: %w", name, err)
		}
	}
	if !found {
		klog.Infof("%s gets the address %s", name, address)
		err = netlink.AddrAdd(link, &netlink.Addr{IPNet: ipNetOf(address), Flags: unix.IFA_F_NODAD}) // the kernel adds the route
	} else if !address.IsSingleIP() {
		direct := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: ipNetOf(address.Masked()),
			Scope: netlink.SCOPE_LINK, Protocol: unix.RTPROT_KERNEL, Priority: r.family().prefixMetric}
		if address.Addr().Is4() {
			direct.Src = address.Addr().AsSlice()
		}
		err = netlink.RouteAdd(direct)
	}
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("give %s the address %s and its route: %w", name, address, err)
	}
	return nil
}

// enableForwarding turns forwarding on for those of the named interfaces that exist.
func enableForwarding(f family, names []string) error {
	for _, name := range names {
		path := "/proc/sys/net/" + f.name + "/conf/" + name + "/forwarding"
		value, err := os.ReadFile(path)
		if err == nil && strings.TrimSpace(string(value)) == "0" {
			klog.Warningf("turning %s on", path)
			err = os.WriteFile(path, []byte("1"), 0)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("turn forwarding on: %w", err)
		}
	}
	return nil
}

// externalInterface returns the interface that has the node's address. That of the default route would be wrong on a
// machine with several, such as a Vagrant VM.
func externalInterface(address netip.Addr) (*netlink.LinkAttrs, error) {
	all, err := netdump.Addresses(nil, familyOf(address).af)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range all {
		if addrOf(a.IP) != address {
			continue
		}
		link, err := netlink.LinkByIndex(a.LinkIndex)
		if err != nil {
			return nil, fmt.Errorf("the interface of %s: %w", address, err)
		}
		return link.Attrs(), nil
	}
	return nil, fmt.Errorf("the node's address %s must be an address of this machine", address)
}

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
