package flannel

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/netdump"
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
