package podnetwork

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
	"k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/distro/kube/subnetlease"
)

const (
	// lookRest is the time between two looks at links and routes while nothing changes.
	lookRest = 30 * time.Second
	// lookAgain follows a change. By then pods that were just starting have their interfaces.
	lookAgain = 2 * time.Second
	// raiseAfter is how long a larger MTU must hold. A router's report may get lost.
	raiseAfter = 5 * time.Second
)

// links keeps the node's interfaces fit for the paths to the other nodes: their MTU, and whether there is a tunnel.
type links struct {
	client    kubernetes.Interface
	routers   []*router
	fixed     int                 // the pods' MTU; 0: it is detected
	configure func(mtu int) error // for new pods

	mtu    int       // that pods have
	larger time.Time // since when a larger one has been found
}

// start lets pods start.
func (l *links) start(ctx context.Context) error {
	err := l.look(ctx)
	if err != nil && l.mtu != 0 {
		klog.Error(err) // new pods are served, and keep tries the rest again
		return nil
	}
	return err
}

// keep looks again whenever a node announces something, and from time to time, until ctx ends.
func (l *links) keep(ctx context.Context) {
	for rest := lookAgain; ; {
		select {
		case <-ctx.Done():
			return
		case <-l.routers[0].changed:
			rest = lookAgain
		case <-time.After(rest):
			rest = lookRest
		}
		before := l.mtu
		if err := l.look(ctx); err != nil && ctx.Err() == nil {
			klog.Error(err)
		}
		if l.mtu != before || !l.larger.IsZero() {
			rest = lookAgain
		}
	}
}

func (l *links) look(ctx context.Context) error {
	link, found, floor := math.MaxInt, math.MaxInt, 0
	tunnels := map[family]bool{}
	for _, r := range l.routers {
		iface, err := externalInterface(r.own.Address)
		if err != nil {
			return err
		}
		f := r.family()
		_, others := r.peers()
		tunnels[f] = r.own.Backend == subnetlease.VXLAN || slices.ContainsFunc(others, func(p peer) bool { return p.Backend == subnetlease.VXLAN })
		found = min(found, podMTU(f, l.fixed, iface.MTU, tunnels[f], others, func() []int { return pathMTUs(r.own.Address, others) }))
		link, floor = min(link, iface.MTU), max(floor, f.leastMTU) // below its floor, the kernel turns IPv6 off
	}
	if mtu := l.settle(max(found, floor), time.Now()); mtu != l.mtu {
		if err := l.configure(mtu); err != nil {
			return fmt.Errorf("configure new pods: %w", err)
		}
		klog.Infof("pods have MTU %d; the node has %d", mtu, link)
		l.mtu = mtu
	}
	var failures []error
	for f, needed := range tunnels {
		if needed {
			failures = append(failures, resizeLink(f.tunnel, l.mtu))
		} else {
			failures = append(failures, removeTunnel(f))
		}
	}
	failures = append(failures, resizePods(podNamespaces, l.mtu))
	announced, _ := l.routers[0].peers()
	if now := (mtus{linkMTU: link, podMTU: l.mtu}); now != announced {
		failures = append(failures, announceMTUs(ctx, l.client, l.routers[0].own.Node, now))
	}
	return errors.Join(failures...)
}

// settle returns the MTU to use now: a smaller one at once, a larger one once it has held.
func (l *links) settle(found int, now time.Time) int {
	if l.mtu != 0 && found > l.mtu {
		if l.larger.IsZero() {
			l.larger = now
		}
		if now.Sub(l.larger) < raiseAfter {
			return l.mtu
		}
	}
	l.larger = time.Time{}
	return found
}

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

const (
	podBridge     = "cni0"
	podNamespaces = "/run/netns" // where containerd mounts them
)

// resizePods gives the bridge and all running pods the MTU. A bridge silently drops what is too large for a port, so old and new pods must not differ.
func resizePods(namespaces string, mtu int) error {
	bridge, err := findLink(podBridge)
	if err != nil || bridge == nil {
		return err
	}
	ports, err := netdump.Links()
	if err != nil {
		return fmt.Errorf("list interfaces: %w", err)
	}
	ports = slices.DeleteFunc(ports, func(l netlink.Link) bool {
		return l.Type() != "veth" || l.Attrs().MasterIndex != bridge.Attrs().Index || l.Attrs().MTU == mtu
	})
	failures := []error{resizeLink(podBridge, mtu)}
	if len(ports) > 0 {
		entries, err := os.ReadDir(namespaces)
		failures = append(failures, err)
		for _, e := range entries {
			if err := resizePod(filepath.Join(namespaces, e.Name()), ports, mtu); err != nil {
				failures = append(failures, fmt.Errorf("set MTU %d in network namespace %s: %w", mtu, e.Name(), err))
			}
		}
	}
	return errors.Join(failures...)
}

// resizePod changes both ends of the one of ports that leads into the namespace, if any does. The port is last: it tells that the pod is done.
func resizePod(namespace string, ports []netlink.Link, mtu int) error {
	ns, err := netns.GetFromPath(namespace)
	if err != nil {
		return err
	}
	defer ns.Close()
	id, err := netlink.GetNetNsIdByFd(int(ns))
	if err != nil {
		return err
	}
	i := slices.IndexFunc(ports, func(l netlink.Link) bool { return id >= 0 && l.Attrs().NetNsID == id })
	if i < 0 {
		return nil
	}
	inside, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer inside.Close()
	end, err := inside.LinkByIndex(ports[i].Attrs().ParentIndex)
	if err != nil {
		return err
	}
	if err := inside.LinkSetMTU(end, mtu); err != nil {
		return err
	}
	return netlink.LinkSetMTU(ports[i], mtu)
}

// resizeLink sets the MTU of an interface, if it exists.
func resizeLink(name string, mtu int) error {
	link, err := findLink(name)
	if err != nil || link == nil || link.Attrs().MTU == mtu {
		return err
	}
	if err := netlink.LinkSetMTU(link, mtu); err != nil {
		return fmt.Errorf("set MTU %d on %s: %w", mtu, name, err)
	}
	return nil
}
