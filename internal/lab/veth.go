//go:build linux

package lab

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
)

// Disconnect takes the named machine off the network by setting its link down. The machine keeps running. It is idempotent.
func (l *Lab) Disconnect(name string) error {
	return l.onCable(name, "cut", netlink.LinkSetDown)
}

// Reconnect restores the network link that [Lab.Disconnect] took down. It is idempotent.
func (l *Lab) Reconnect(name string) error {
	return l.onCable(name, "mend", netlink.LinkSetUp)
}

func (l *Lab) onCable(name, act string, do func(netlink.Link) error) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	veth := m.network().veth
	link, err := netlink.LinkByName(veth)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return fmt.Errorf("%s %s: its cable %s is gone: is the machine off?", act, name, veth)
	}
	if err == nil {
		err = do(link)
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", act, name, err)
	}
	return nil
}

func (n network) isCut() (bool, error) {
	link, err := netlink.LinkByName(n.veth)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return true, nil // on, but being unplugged
	}
	if err != nil {
		return false, fmt.Errorf("cable of %s: %w", n.machine.Name, err)
	}
	return link.Attrs().Flags&net.FlagUp == 0, nil
}

// The address that every machine of a lab with NAT has on its first interface, as VirtualBox's and
// Vagrant's machines do, and the router that they believe in.
var (
	natAddress = netip.MustParsePrefix("10.0.2.15/24")
	natRouter  = netip.MustParseAddr("10.0.2.2")
)

// cable is a veth pair and what is set on the machine's end of it.
type cable struct {
	outside, inside string
	bridge          int // index of the outside's bridge; 0 for none
	mac             net.HardwareAddr
	addrs           []*netlink.Addr
	router          netip.Addr // of the default route; zero for none
}

// cableToNowhere returns an unconnected interface that imitates the NAT interface of a virtual machine.
func cableToNowhere(outside string, mac net.HardwareAddr, addr *net.IPNet) cable {
	return cable{outside: outside, inside: "eth0", mac: mac, addrs: []*netlink.Addr{{IPNet: addr}}, router: natRouter}
}

func plug(ns netns.NsHandle, inside *netlink.Handle, c cable) error {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MasterIndex, attrs.Flags = c.outside, c.bridge, net.FlagUp
	pair := &netlink.Veth{LinkAttrs: attrs, PeerName: c.inside, PeerHardwareAddr: c.mac, PeerNamespace: netlink.NsFd(ns)}
	if err := netlink.LinkAdd(pair); err != nil {
		return fmt.Errorf("make cable %s: %w", c.outside, err)
	}
	end, err := inside.LinkByName(c.inside)
	if err != nil {
		return err
	}
	for _, addr := range c.addrs {
		if err := inside.AddrReplace(end, addr); err != nil {
			return fmt.Errorf("address %s of %s: %w", addr, c.inside, err)
		}
	}
	if err := inside.LinkSetUp(end); err != nil || !c.router.IsValid() {
		return err
	}
	if err := inside.RouteReplace(&netlink.Route{LinkIndex: end.Attrs().Index, Gw: c.router.AsSlice()}); err != nil {
		return fmt.Errorf("default route: %w", err)
	}
	return nil
}

// mac is a stable hardware address for an address of a lab: a power cycle changes no cable.
func mac(a netip.Addr) net.HardwareAddr {
	b := a.As4()
	return net.HardwareAddr{0x02, 0x1a, b[0], b[1], b[2], b[3]}
}
