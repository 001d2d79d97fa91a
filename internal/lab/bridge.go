//go:build linux

package lab

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
)

// bridge is the Linux bridge that connects a lab's machines. The host has an address on it too.
type bridge struct {
	name     string
	owner    string // the lab's folder
	subnet   netip.Prefix
	address  netip.Addr
	ipv6Only bool // see Config.IPv6Only
}

func (l *Lab) bridge() bridge {
	return bridge{name: "lab-" + l.state.Name, owner: l.dir, subnet: l.state.Subnet, address: gateway(l.state.Subnet), ipv6Only: l.state.IPv6Only}
}

// gateway is the bridge's address: the first one of the subnet.
func gateway(subnet netip.Prefix) netip.Addr { return subnet.Addr().Next() }

// cidrs are the interface addresses that go with an address of the lab: itself, and its IPv6
// counterpart where the host has IPv6.
func (b bridge) cidrs(a netip.Addr) []*netlink.Addr {
	all := []*netlink.Addr{{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(b.subnet.Bits(), 32)}}}
	if len(families()) > 1 {
		all = append(all, &netlink.Addr{
			IPNet: &net.IPNet{IP: b.address6(a).AsSlice(), Mask: net.CIDRMask(64, 128)},
			Flags: unix.IFA_F_NODAD, // usable at once: no one else can have it
		})
	}
	return all
}

// address6 is the IPv6 address that goes with an IPv4 address of the lab. Machines have both, on
// hosts that have IPv6; each lab has a /64 of its own.
func (b bridge) address6(a netip.Addr) netip.Addr {
	subnet, host := b.subnet.Addr().As4(), a.As4()
	six := [16]byte{0: 0xfd}
	copy(six[2:], subnet[:])
	copy(six[12:], host[:])
	return netip.AddrFrom16(six)
}

// primary returns the address that the machines use for a: a itself, or its counterpart in an IPv6-only lab.
func (b bridge) primary(a netip.Addr) netip.Addr {
	if b.ipv6Only {
		return b.address6(a)
	}
	return a
}

// families returns the host's IP families, as named below /proc/sys/net.
func families() []string {
	if _, err := os.Stat("/proc/sys/net/ipv6"); err != nil {
		return []string{"ipv4"}
	}
	return []string{"ipv4", "ipv6"}
}

// ensure makes the bridge; idempotent. A bridge of that name that belongs to a lab in
// another folder is refused: its alias says whose it is.
func (b bridge) ensure() error {
	link, err := netlink.LinkByName(b.name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		if err := b.refuseForeignRange(); err != nil {
			return err
		}
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.HardwareAddr = b.name, mac(b.address)
		if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attrs}); err != nil {
			return fmt.Errorf("make bridge %s: %w", b.name, err)
		}
		if link, err = netlink.LinkByName(b.name); err == nil {
			err = netlink.LinkSetAlias(link, b.owner)
		}
	} else if err == nil && link.Attrs().Alias != "" && link.Attrs().Alias != b.owner {
		return fmt.Errorf("bridge %s belongs to the lab in %s: take that one down, or give this one another --name",
			b.name, link.Attrs().Alias)
	}
	if err != nil {
		return fmt.Errorf("bridge %s: %w", b.name, err)
	}
	for _, addr := range b.cidrs(b.address) {
		if err := netlink.AddrReplace(link, addr); err != nil {
			return fmt.Errorf("address %s of bridge %s: %w", addr, b.name, err)
		}
	}
	// Also on a host that forwards for others, the lab's traffic stays in the lab.
	for _, family := range families() {
		if err := os.WriteFile(filepath.Join("/proc/sys/net", family, "conf", b.name, "forwarding"), []byte("0"),
			0o644); err != nil {
			return err
		}
	}
	return netlink.LinkSetUp(link)
}

// refuseForeignRange keeps the lab off ranges that the host already reaches by another way.
func (b bridge) refuseForeignRange() error {
	routes, err := netdump.Routes(netlink.FAMILY_V4)
	if err != nil {
		return fmt.Errorf("list routes: %w", err)
	}
	for _, r := range routes {
		if r.Dst == nil {
			continue
		}
		addr, ok := netip.AddrFromSlice(r.Dst.IP)
		ones, _ := r.Dst.Mask.Size()
		if ok && ones > 0 && b.subnet.Overlaps(netip.PrefixFrom(addr.Unmap(), ones)) {
			return fmt.Errorf("subnet %s overlaps the host's route to %s: choose another --subnet", b.subnet, r.Dst)
		}
	}
	return nil
}

// remove removes the bridge; idempotent.
func (b bridge) remove() error {
	link, err := netlink.LinkByName(b.name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err == nil && link.Attrs().Alias != "" && link.Attrs().Alias != b.owner {
		return nil // another folder's lab: Up refused to join it
	}
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err != nil {
		return fmt.Errorf("remove bridge %s: %w", b.name, err)
	}
	return nil
}
