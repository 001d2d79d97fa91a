package flannel

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"net/netip"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"
)

const (
	vxlanPort    = 8472
	udpHeader    = 8
	vxlanHeaders = udpHeader + 8 + 14 // UDP, VXLAN and Ethernet

	// leastPeerMTU bounds how far another node can lower the MTU of all pods, by its annotation or by forged ICMP. VPNs go no lower.
	leastPeerMTU = 1280

	reportTimeout = 250 * time.Millisecond
)

// podMTU is the size of the largest packet that a pod can send to all peers. The node's own interface has the MTU link, and paths tells that of the
// way to each peer, or 0. A fixed size other than 0 is taken instead, if the interface can carry it.
func podMTU(f family, fixed, link int, tunnel bool, peers []peer, paths func() []int) int {
	overhead := 0
	if tunnel {
		overhead = f.ipHeader + vxlanHeaders
	}
	if fixed > 0 {
		return min(fixed, link-overhead)
	}
	least := link
	for i, path := range paths() {
		for _, limit := range []int{peers[i].linkMTU, path} {
			if limit > 0 {
				least = min(least, max(limit, leastPeerMTU))
			}
		}
	}
	return max(least-overhead, f.leastMTU)
}

// pathMTUs are those of the ways to all peers. A peer to which there is no way has 0.
func pathMTUs(from netip.Addr, peers []peer) []int {
	found := make([]int, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		all.Go(func() {
			var err error
			if found[i], err = pathMTU(from, p.Address); err != nil {
				klog.Warningf("path MTU to %s: %v", p.Address, err)
			}
		})
	}
	all.Wait()
	return found
}

// pathMTU is the MTU of the route, of its interface, or what a router reports. The kernel's cache of such reports is of no use. Traffic to a node's
// host ports puts the MTU of its pods there, which would then shrink again and again.
func pathMTU(from, to netip.Addr) (int, error) {
	taken, err := netlink.RouteGetWithOptions(to.AsSlice(), &netlink.RouteGetOptions{SrcAddr: from.AsSlice()})
	if err != nil || len(taken) == 0 {
		return 0, err
	}
	configured, err := netlink.RouteGetWithOptions(to.AsSlice(), &netlink.RouteGetOptions{SrcAddr: from.AsSlice(), FIBMatch: true})
	if err != nil || len(configured) == 0 {
		return 0, err
	}
	link, err := netlink.LinkByIndex(taken[0].LinkIndex)
	if err != nil {
		return 0, err
	}
	mtu := min(link.Attrs().MTU, cmp.Or(configured[0].MTU, math.MaxUint16))
	routed := taken[0].Gw != nil || taken[0].Via != nil
	for round := 0; routed && mtu > familyOf(from).leastMTU && round < 4; round++ { // a hostile peer could report one byte less each time
		reported, err := probe(from, to, mtu)
		if err != nil || reported == 0 || reported >= mtu {
			return mtu, err
		}
		mtu = reported // a later router may have a still smaller link
	}
	return mtu, nil
}

// probe sends one packet that must not be fragmented, and returns the MTU that a router reports for it (RFC 1191 and 8201), or 0. Firewalls let VXLAN's port
// pass, and the receiver drops the packet, which is all zeros.
func probe(from, to netip.Addr, size int) (int, error) {
	level, discover, receiveErrors := unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_RECVERR
	if from.Is6() {
		level, discover, receiveErrors = unix.IPPROTO_IPV6, unix.IPV6_MTU_DISCOVER, unix.IPV6_RECVERR
	}
	socket, err := unix.Socket(familyOf(from).af, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return 0, err
	}
	defer unix.Close(socket)
	err = errors.Join(
		unix.SetsockoptInt(socket, level, discover, unix.IP_PMTUDISC_PROBE), // IPv6 has the same value
		unix.SetsockoptInt(socket, level, receiveErrors, 1),
		unix.Bind(socket, sockaddr(from, 0)),
		unix.Sendto(socket, make([]byte, size-familyOf(from).ipHeader-udpHeader), 0, sockaddr(to, vxlanPort)),
	)
	if err != nil {
		return 0, err
	}
	time.Sleep(reportTimeout)
	control := make([]byte, 128)
	_, n, _, _, err := unix.Recvmsg(socket, make([]byte, 1), control, unix.MSG_ERRQUEUE)
	if errors.Is(err, unix.EAGAIN) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:n])
	if err != nil || len(messages) == 0 {
		return 0, err
	}
	var report unix.SockExtendedErr
	if _, err := binary.Decode(messages[0].Data, binary.NativeEndian, &report); err != nil || unix.Errno(report.Errno) != unix.EMSGSIZE {
		return 0, err
	}
	return int(report.Info), nil
}

func sockaddr(a netip.Addr, port int) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4(), Port: port}
	}
	return &unix.SockaddrInet6{Addr: a.As16(), Port: port}
}
