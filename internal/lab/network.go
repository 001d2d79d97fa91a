//go:build linux

package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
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

// include adds a machine. Its cable gets the first number that no other has.
func (s *state) include(m Machine) {
	numbers := s.numbers()
	taken := slices.Collect(maps.Values(numbers))
	for n := 1; numbers[m.Name] == 0; n++ {
		if !slices.Contains(taken, n) {
			numbers[m.Name] = n
		}
	}
	s.Machines, s.Numbers = append(s.Machines, m), numbers
}

// forget removes a machine. The others' cables keep their names.
func (s *state) forget(name string) {
	numbers := s.numbers()
	delete(numbers, name)
	s.Machines = slices.DeleteFunc(s.Machines, func(m Machine) bool { return m.Name == name })
	s.Numbers = numbers
}

func (s *state) numbers() map[string]int {
	numbers := map[string]int{}
	for i, m := range s.Machines {
		numbers[m.Name] = s.number(i)
	}
	return numbers
}

// number is that of the cable of the machine at i.
func (s *state) number(i int) int { return cmp.Or(s.Numbers[s.Machines[i].Name], i+1) }

func (s *state) names() (names []string) {
	for _, m := range s.Machines {
		names = append(names, m.Name)
	}
	return names
}

// serveDNS answers every UDP query at address with "no such name", until ctx ends. It asks no other server, because
// the lab's traffic stays in the lab.
func serveDNS(ctx context.Context, address netip.AddrPort) error {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(address))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	for packet := make([]byte, 4096); ; {
		n, from, err := conn.ReadFrom(packet)
		if err != nil {
			return err
		}
		var query dnsmessage.Message
		if query.Unpack(packet[:n]) != nil || query.Response {
			continue
		}
		answer := dnsmessage.Message{Header: query.Header, Questions: query.Questions}
		answer.Response, answer.RecursionAvailable, answer.RCode = true, true, dnsmessage.RCodeNameError
		if packed, err := answer.Pack(); err == nil {
			_, _ = conn.WriteTo(packed, from) // the machine may have lost its power
		}
	}
}
