package clean

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// removeLinks removes interfaces that were not found at the start, routes to other nodes' pods,
// and virtual addresses whose holder was killed before it could.
func removeLinks(m machine.Machine, found, addresses []string) error {
	errs := []error{removePodRoutes(m, "FLANNEL_NETWORK="), removePodRoutes(m, "FLANNEL_IPV6_NETWORK="), removeAddresses(addresses)}
	links, err := netdump.Links()
	if err != nil {
		return err
	}
	bridge := -1
	for _, l := range links {
		if l.Attrs().Name == "cni0" {
			bridge = l.Attrs().Index
		}
	}
	for _, l := range links {
		a := l.Attrs()
		ours := inventory.IsPodLink(a.Name) || l.Type() == "veth" && bridge >= 0 && a.MasterIndex == bridge
		if !ours || slices.Contains(found, a.Name) {
			continue
		}
		if a.Name == "kube-ipvs0" {
			errs = append(errs, flushIPVS())
		}
		if err := netlink.LinkDel(l); err != nil && !errors.As(err, new(netlink.LinkNotFoundError)) &&
			!errors.Is(err, unix.ENODEV) {
			errs = append(errs, fmt.Errorf("remove interface %s: %w", a.Name, err))
		}
	}
	return errors.Join(errs...)
}

// removePodRoutes removes host-gw's routes, which lie on the machine's own interface, and the unreachable part of
// its IPv6 range. The range of pods follows key in slipway-network's subnet file.
func removePodRoutes(m machine.Machine, key string) error {
	_, pods, err := net.ParseCIDR(m.Field("/run/flannel/subnet.env", key))
	if err != nil {
		return nil // never ran here, or not with this IP family
	}
	routes, err := netdump.Routes(nl.GetIPFamily(pods.IP))
	if err != nil {
		return err
	}
	var errs []error
	for _, r := range routes {
		if r.Dst == nil || !pods.Contains(r.Dst.IP) || r.Gw == nil && (r.Type != unix.RTN_UNREACHABLE || pods.IP.To4() != nil) {
			continue
		}
		if err := netlink.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
			errs = append(errs, fmt.Errorf("remove route %s: %w", r.Dst, err))
		}
	}
	return errors.Join(errs...)
}

func removeAddresses(addresses []string) error {
	if len(addresses) == 0 {
		return nil
	}
	there, err := netdump.Addresses(nil, netlink.FAMILY_ALL)
	if err != nil {
		return err
	}
	var errs []error
	for _, a := range there {
		if !slices.ContainsFunc(addresses, func(s string) bool { return a.IP.Equal(net.ParseIP(s)) }) {
			continue
		}
		link, err := netlink.LinkByIndex(a.LinkIndex)
		if err == nil {
			err = netlink.AddrDel(link, &a)
		}
		if err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
			errs = append(errs, fmt.Errorf("remove address %s: %w", a.IP, err))
		}
	}
	return errors.Join(errs...)
}

// flushIPVS empties the kernel's virtual server table. It is called only where kube-proxy's IPVS mode has run.
func flushIPVS() error {
	family, err := netlink.GenlFamilyGet("IPVS")
	if err != nil {
		return machine.Ignore(unix.ENOENT, err)
	}
	const flush = 17 // IPVS_CMD_FLUSH, linux/ip_vs.h
	request := nl.NewNetlinkRequest(int(family.ID), unix.NLM_F_ACK)
	request.AddData(&nl.Genlmsg{Command: flush, Version: 1})
	if _, err := request.Execute(unix.NETLINK_GENERIC, 0); err != nil {
		return fmt.Errorf("flush IPVS: %w", err)
	}
	return nil
}
