package policy

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const linkLocal = "01:80:c2:00:00:0e"

// TestForgedFrames tries what a pod with NET_RAW can do. Each frame arrives while there is no policy, so each is a real attack.
func TestForgedFrames(t *testing.T) {
	n := newNode(t)
	web, db, thief := n.localPod("web", 2), n.localPod("db", 3), n.localPod("thief", 4)
	own, target := thief.addresses[0], web.addresses[0]
	attacks := map[string]struct {
		victim *host
		port   int
		frame  []byte
	}{
		"an allowed pod's address": {web, 90, frame(thief.mac, web.mac, nil, db.addresses[0], target, 90)},
		"the node's address":       {web, 91, frame(thief.mac, web.mac, nil, n.addresses[0], target, 91)},
		"a VLAN tag":               {web, 92, frame(thief.mac, web.mac, []byte{0x81, 0, 0, 0}, own, target, 92)},
		"a broadcast":              {web, 93, frame(thief.mac, web.mac, nil, own, netip.MustParseAddr("255.255.255.255"), 93)},
		"another MAC address":      {db, 94, frame("02:00:00:00:00:99", db.mac, nil, own, db.addresses[0], 94)},
		"past the bridge":          {n.host, 95, frame(thief.mac, linkLocal, nil, netip.IPv4Unspecified(), netip.MustParseAddr("255.255.255.255"), 95)},
		"the tunnel":               {n.host, 8472, frame(thief.mac, "02:00:00:00:00:01", nil, own, n.addresses[0], 8472)},
	}
	for _, arrives := range []bool{true, false} {
		for name, a := range attacks {
			var socket *net.UDPConn
			var err error
			a.victim.inside(func() { socket, err = net.ListenUDP("udp4", &net.UDPAddr{Port: a.port}) })
			must(t, err)
			thief.send(a.frame)
			must(t, socket.SetDeadline(time.Now().Add(waitFor(arrives))))
			if _, err := socket.Read(make([]byte, 1)); (err == nil) != arrives {
				t.Errorf("%s: error %v; should arrive: %t", name, err, arrives)
			}
			socket.Close()
		}
		thief.expect(arrives, netip.MustParseAddr("fe80::ff:fe00:2").WithZone(strconv.Itoa(thief.index())), "tcp/80") // web's link-local address
		n.enforce("test", onlyDB)
	}
	thief.send(frame("02:00:00:00:00:98", linkLocal, nil, own, target, 96))
	if learned := shell(t, "bridge fdb show"); strings.Contains(learned, "02:00:00:00:00:98") {
		t.Errorf("the bridge sends the frames of a forged MAC address to the thief:\n%s", learned)
	}
}

// frame is an empty UDP datagram in an Ethernet frame.
func frame(fromMAC, toMAC string, tag []byte, from, to netip.Addr, port uint16) []byte {
	header := slices.Concat([]byte{0x45, 0, 0, 28, 0, 0, 0, 0, 64, unix.IPPROTO_UDP, 0, 0}, from.AsSlice(), to.AsSlice())
	var sum uint32
	for word := range slices.Chunk(header, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	binary.BigEndian.PutUint16(header[10:], ^uint16(sum+sum>>16))
	source, _ := net.ParseMAC(fromMAC)
	destination, _ := net.ParseMAC(toMAC)
	return slices.Concat([]byte(destination), source, tag, []byte{8, 0}, header, []byte{4, 0, byte(port >> 8), byte(port), 0, 8, 0, 0})
}

func (h *host) index() (index int) {
	h.inside(func() {
		device, err := net.InterfaceByName("eth0")
		must(h.t, err)
		index = device.Index
	})
	return index
}

func (h *host) send(frame []byte) {
	device := &unix.SockaddrLinklayer{Ifindex: h.index()}
	h.inside(func() {
		socket, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW, 0)
		must(h.t, err)
		defer unix.Close(socket)
		must(h.t, unix.Sendto(socket, frame, 0, device))
	})
}

// A pod sends from its own address, and advertises that of another pod.
func TestForgedNeighborAdvertisement(t *testing.T) {
	n := newNode(t)
	web, thief := n.localPod("web", 2), n.localPod("thief", 4)
	mac, err := net.ParseMAC(thief.mac)
	must(t, err)
	const advertisement, override, targetMAC = 136, 0x20, 2
	packet := slices.Concat([]byte{advertisement, 4: override, 7: 0}, web.addresses[1].AsSlice(), []byte{targetMAC, 1}, mac)
	for _, works := range []bool{true, false} {
		shell(t, "ip neigh replace %s lladdr %s dev cni0 nud stale", web.addresses[1], web.mac)
		thief.inside(func() {
			socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6)
			must(t, err)
			defer unix.Close(socket)
			must(t, unix.SetsockoptInt(socket, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, 255))
			must(t, unix.Sendto(socket, packet, 0, &unix.SockaddrInet6{Addr: n.addresses[1].As16()}))
		})
		thief.expect(true, n.addresses[1], "tcp/80") // the advertisement has arrived before this
		if got := shell(t, "ip neigh show %s", web.addresses[1]); strings.Contains(got, thief.mac) != works {
			t.Errorf("the attack should work: %t; the node has %s", works, got)
		}
		n.enforce("test", onlyDB)
	}
}
