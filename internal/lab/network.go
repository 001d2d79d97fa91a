//go:build linux

package lab

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// network is a machine's network: a namespace of its own, into which its cables lead.
type network struct {
	machine Machine
	bridge  bridge
	nat     bool // the machine has two interfaces, see Config.NAT

	// netns is where the namespace is mounted: in the lab's own folder and not in /run/netns, which
	// iproute2 bind-mounts over itself and so hides what was there before.
	netns string
	// veth is the bridge's end of the machine's cable; 15 characters are all an interface may have.
	veth string
	// natVeth is the host's end of the cable that a machine of a lab with NAT believes to lead outside.
	natVeth string
}

func (m instance) network() network {
	return network{
		machine: m.Machine, bridge: m.lab.bridge(), nat: m.lab.state.NAT, netns: filepath.Join(m.dir(), "netns"),
		veth:    fmt.Sprintf("v-%s-%d", m.lab.state.Name, m.number),
		natVeth: fmt.Sprintf("n-%s-%d", m.lab.state.Name, m.number),
	}
}

// plugIn gives the machine a new network namespace with its interfaces. What a former life of the
// machine left in the old namespace is gone, as after a power cycle.
func (n network) plugIn() error {
	if err := n.unplug(); err != nil {
		return err
	}
	ns, err := newNamespace(n.netns)
	if err != nil {
		return fmt.Errorf("make network namespace %s: %w", n.netns, err)
	}
	defer ns.Close()
	bridge, err := netlink.LinkByName(n.bridge.name)
	if err != nil {
		return fmt.Errorf("bridge %s: %w", n.bridge.name, err)
	}
	inside, err := netlink.NewHandleAt(ns)
	if err != nil {
		return err
	}
	defer inside.Close()
	lo, err := inside.LinkByName("lo")
	if err == nil {
		err = inside.LinkSetUp(lo)
	}
	if err != nil {
		return fmt.Errorf("loopback of %s: %w", n.machine.Name, err)
	}
	cable := cable{outside: n.veth, bridge: bridge.Attrs().Index, inside: "eth0", mac: mac(n.machine.Address), addrs: n.bridge.cidrs(n.machine.Address), router: n.bridge.primary(n.bridge.address)}
	if n.bridge.ipv6Only {
		cable.addrs = cable.addrs[1:]
	}
	if n.nat {
		cable.inside, cable.router = "eth1", netip.Addr{}
		nat := &net.IPNet{IP: natAddress.Addr().AsSlice(), Mask: net.CIDRMask(natAddress.Bits(), 32)}
		hw := mac(n.machine.Address)
		hw[1]++
		err = plug(ns, inside, cableToNowhere(n.natVeth, hw, nat))
	}
	if err == nil {
		err = plug(ns, inside, cable)
	}
	if err != nil {
		return fmt.Errorf("network of %s: %w", n.machine.Name, err)
	}
	return nil
}

// unplug removes the machine's cables and its network namespace; idempotent. Removing the host's end
// of a cable takes the other end along at once, so that the name is free again.
func (n network) unplug() error {
	for _, name := range []string{n.veth, n.natVeth} {
		link, err := netlink.LinkByName(name)
		if err == nil {
			err = netlink.LinkDel(link)
		}
		if err != nil && !errors.As(err, &netlink.LinkNotFoundError{}) && !errors.Is(err, unix.ENODEV) {
			return fmt.Errorf("remove cable %s: %w", name, err)
		}
	}
	if err := removeTree(n.netns); err != nil {
		return fmt.Errorf("remove network namespace of %s: %w", n.machine.Name, err)
	}
	return nil
}

// newNamespace makes a network namespace, mounted at path, without leaving this one.
func newNamespace(path string) (ns netns.NsHandle, err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o444)
	if err != nil {
		return netns.None(), err
	}
	file.Close()
	runtime.LockOSThread()
	home, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return netns.None(), err
	}
	defer home.Close()
	if ns, err = netns.New(); err == nil {
		err = unix.Mount("/proc/thread-self/ns/net", path, "", unix.MS_BIND, "")
	}
	if stray := netns.Set(home); stray != nil {
		return ns, errors.Join(err, stray) // the thread stays locked, lest another goroutine run in a wrong namespace
	}
	runtime.UnlockOSThread()
	return ns, err
}
