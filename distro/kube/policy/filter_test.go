package policy

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	toWeb   = "podSelector: {matchLabels: {app: web}}, policyTypes: [Ingress]"
	fromWeb = "podSelector: {matchLabels: {app: web}}, policyTypes: [Egress]"
	onlyDB  = toWeb + ", ingress: [{from: [{podSelector: {matchLabels: {app: db}}}]}]"
)

// TestPolicies sends real packets between the pod web and four peers, both ways, by IPv4 and IPv6. Connections that were open before the policy
// must fare like new ones.
func TestPolicies(t *testing.T) {
	n := newNode(t)
	web := n.localPod("web", 2)
	peers := map[string]*host{"db": n.localPod("db", 3), "cart": n.remotePod("shop", "cart", 2), "stranger": n.remotePod("other", "db", 3), "node": n.host}
	for _, c := range []struct {
		policy  string
		in, out string // what is allowed: "all", or a list of PEER, PORT and PEER:PORT
	}{
		{toWeb, "node", "all"},
		{fromWeb, "all", ""},
		{toWeb + ", ingress: [{}]", "all", "all"},
		{onlyDB, "node db", "all"},
		{toWeb + ", ingress: [{from: [{podSelector: {}}], ports: [{port: 80}]}]", "node db:tcp/80 cart:tcp/80", "all"},
		{toWeb + ", ingress: [{from: [{namespaceSelector: {matchLabels: {name: other}}}]}, {ports: [{protocol: UDP}]}]", "node stranger udp/80", "all"},
		{toWeb + ", ingress: [{from: [{namespaceSelector: {}, podSelector: {matchLabels: {app: db}}}]}]", "node db stranger", "all"},
		{toWeb + ", ingress: [{ports: [{port: admin}, {port: unknown}, {port: 80, protocol: SCTP}]}]", "node tcp/81", "all"},
		{toWeb + ", ingress: [{from: [{}, {ipBlock: {cidr: nonsense}}]}]", "node", "all"},
		{toWeb + ", ingress: [{from: [" + strings.Repeat("{podSelector: {}},", clusterSize{}.maxLoan()[nftRules]) + "]}, {ports: [{port: 81}]}]", "node tcp/81", "all"},
		{fromWeb + ", egress: [{ports: [{port: admin}]}]", "all", "db:tcp/81 cart:tcp/81 stranger:tcp/81"},
		{fromWeb + ", egress: [{ports: [{port: 70, endPort: 80}]}]", "all", "tcp/80"},
		{fromWeb + `, egress: [{to: [{ipBlock: {cidr: 0.0.0.0/0, except: [010.244.0.7/24, 10.244.0.0/25, 10.244.1.3/32, 10.244.1.3/32]}},
			{ipBlock: {cidr: "::/0", except: ["fd00::/64", "fd00:1::3/128"]}}]}]`, "all", "cart"},
	} {
		n.enforce("test", toWeb+", ingress: [{}]")
		var checks []func()
		check := func(from *host, to netip.Addr, peer, port, allowed string) {
			want := slices.ContainsFunc(strings.Fields(allowed), func(a string) bool { return a == "all" || a == peer || a == port || a == peer+":"+port })
			open := from.connect(to, port)
			checks = append(checks, func() { from.expect(want, to, port) }, func() {
				if err := exchange(open, waitFor(want)); (err == nil) != want {
					t.Errorf("open connection from %s to %s %s: error %v; want an answer: %t", open.LocalAddr(), to, port, err, want)
				}
			})
		}
		for name, peer := range peers {
			for _, port := range []string{"tcp/80", "tcp/81", "udp/80"} {
				for family := range 2 {
					check(peer, web.addresses[family], name, port, c.in)
					check(web, peer.addresses[family], name, port, c.out)
				}
			}
		}
		n.enforce("test", c.policy)
		var all sync.WaitGroup
		for _, check := range checks {
			all.Add(1)
			go func() { defer all.Done(); check() }()
		}
		if all.Wait(); t.Failed() {
			t.Fatalf("that was with {%s}\n%s", c.policy, shell(t, "nft list ruleset"))
		}
	}
}

// connect returns a connection that has been answered.
func (h *host) connect(to netip.Addr, port string) net.Conn {
	h.t.Helper()
	conn, err := h.dial(to, port, patience)
	must(h.t, err)
	h.t.Cleanup(func() { conn.Close() })
	must(h.t, exchange(conn, patience))
	return conn
}

func TestServicesAreJudgedByTheirPods(t *testing.T) {
	n, service := newNode(t), netip.MustParseAddr("10.96.0.2")
	n.localPod("web", 2)
	db, cart := n.localPod("db", 3), n.localPod("cart", 4)
	allowed, forbidden := db.connect(service, "tcp/8000"), cart.connect(service, "tcp/8000")
	n.enforce("test", toWeb+", ingress: [{from: [{podSelector: {matchLabels: {app: db}}}], ports: [{port: 80}]}]")
	must(t, exchange(allowed, patience))
	if exchange(forbidden, silence) == nil {
		t.Error("a forbidden connection to the Service goes on")
	}
	db.expect(true, service, "tcp/8000")
	cart.expect(false, service, "tcp/8000")
}

// The server may open connections to the client. That must not bring back one that the client had opened.
func TestAClosedConnectionIsNotOpenedFromTheOtherSide(t *testing.T) {
	n := newNode(t)
	web, cart := n.localPod("web", 2), n.remotePod("shop", "cart", 2)
	var listener net.Listener
	var err error
	web.inside(func() { listener, err = net.Listen("tcp", ":82") })
	must(t, err)
	defer listener.Close()
	client, err := cart.dial(web.addresses[0], "tcp/82", patience)
	must(t, err)
	defer client.Close()
	server, err := listener.Accept()
	must(t, err)
	defer server.Close()
	n.enforce("test", toWeb)
	for _, conn := range []net.Conn{server, client} {
		if err := exchange(conn, patience); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: got %v, want a reset", conn.LocalAddr(), err)
		}
	}
}

const linkLocal = "01:80:c2:00:00:0e"

// TestForgedFrames tries what a pod with NET_RAW can do, as soon as it has started.
func TestForgedFrames(t *testing.T) {
	n := newNode(t)
	web, db, thief := n.localPod("web", 2), n.localPod("db", 3), n.localPod("thief", 4)
	own, target := thief.addresses[0], web.addresses[0]
	broadcast := netip.MustParseAddr("255.255.255.255")
	forged := frame(thief.mac, web.mac, nil, db.addresses[0], target, 92)
	attacks := map[string]struct {
		victim *host
		port   int
		frame  []byte
	}{
		"another pod's address": {web, 90, frame(thief.mac, web.mac, nil, db.addresses[0], target, 90)},
		"the node's address":    {web, 91, frame(thief.mac, web.mac, nil, n.addresses[0], target, 91)},
		"a VLAN tag":            {web, 92, slices.Insert(slices.Clone(forged), 12, 0x81, 0, 0, 0)},
		"two VLAN tags":         {web, 92, slices.Insert(slices.Clone(forged), 12, 0x88, 0xa8, 0, 0, 0x81, 0, 0, 0)},
		"another MAC address":   {db, 94, frame("02:00:00:00:00:99", db.mac, nil, own, db.addresses[0], 94)},
		"past the bridge":       {n.host, 95, frame(thief.mac, linkLocal, nil, netip.IPv4Unspecified(), broadcast, 95)},
		"the tunnel":            {n.host, 8472, frame(thief.mac, "02:00:00:00:00:01", nil, own, n.addresses[0], 8472)},
	}
	thief.send(frame("02:00:00:00:00:98", linkLocal, nil, own, target, 96))
	if learned := shell(t, "bridge fdb show"); strings.Contains(learned, "02:00:00:00:00:98") {
		t.Errorf("the bridge sends the frames of a forged MAC address to the thief:\n%s", learned)
	}
	n.withAndWithoutRules(func(works bool) {
		for name, a := range attacks {
			a.victim.expectDatagram(works, name, a.port, func() { thief.send(a.frame) })
		}
		thief.expect(works, netip.MustParseAddr("fe80::ff:fe00:2").WithZone(strconv.Itoa(thief.index())), "tcp/80") // web's link-local address
	})
}

// TestFramesThatBypassPolicies sends frames with the pod's own addresses, which the filter table would misjudge.
func TestFramesThatBypassPolicies(t *testing.T) {
	n := newNode(t)
	web, thief := n.localPod("web", 2), n.localPod("thief", 4)
	own := thief.addresses[0]
	broadcast := func() { thief.send(frame(thief.mac, web.mac, nil, own, netip.MustParseAddr("255.255.255.255"), 93)) }
	web.expectDatagram(true, "a broadcast", 93, broadcast)
	n.enforce("test", onlyDB)
	web.expectDatagram(false, "a broadcast", 93, broadcast)
	web.expectDatagram(false, "a VLAN tag", 92, func() {
		thief.send(frame(thief.mac, web.mac, []byte{0x81, 0, 0, 0}, own, web.addresses[0], 92))
	})
}

// expectDatagram calls send, and fails the test unless a datagram arrives at the port or not, as wanted.
func (h *host) expectDatagram(arrives bool, what string, port int, send func()) {
	h.t.Helper()
	var socket *net.UDPConn
	var err error
	h.inside(func() { socket, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port}) })
	must(h.t, err)
	defer socket.Close()
	send()
	must(h.t, socket.SetDeadline(time.Now().Add(waitFor(arrives))))
	if _, err := socket.Read(make([]byte, 1)); (err == nil) != arrives {
		h.t.Errorf("%s: error %v; should arrive: %t", what, err, arrives)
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

// TestForgedNeighbors lets a pod announce the addresses of another pod and of the gateway, and itself as a router.
func TestForgedNeighbors(t *testing.T) {
	n := newNode(t)
	web, thief := n.localPod("web", 2), n.localPod("thief", 4)
	mac, err := net.ParseMAC(thief.mac)
	must(t, err)
	const routerAdvertisement, neighborAdvertisement, override, targetMAC = 134, 136, 0x20, 2
	announce := func(address, to netip.Addr) {
		if address.Is6() { // from its own address
			thief.sendICMPv6(to, slices.Concat([]byte{neighborAdvertisement, 4: override, 7: 0}, address.AsSlice(), []byte{targetMAC, 1}, mac))
			return
		}
		request := []byte{8, 6, 0, 1, 8, 0, 6, 4, 0, 1}
		thief.send(slices.Concat(slices.Repeat([]byte{0xff}, 6), mac, request, mac, address.AsSlice(), make([]byte, 6), address.AsSlice()))
	}
	n.withAndWithoutRules(func(works bool) {
		check := func(victim *host, command string, sign string) {
			t.Helper()
			thief.expect(true, victim.addresses[0], "tcp/80") // the forged frame has arrived before this
			if got := victim.shell("%s", command); strings.Contains(got, sign) != works {
				t.Errorf("the attack should work: %t; %s prints %q", works, command, got)
			}
		}
		for family := range 2 {
			for _, c := range []struct {
				victim, owner *host
				device, mac   string
			}{{n.host, web, "cni0", web.mac}, {web, n.host, "eth0", "02:00:00:00:00:01"}} {
				address := c.owner.addresses[family]
				c.victim.shell("ip neigh replace %s lladdr %s dev %s nud stale", address, c.mac, c.device)
				announce(address, c.victim.addresses[family])
				check(c.victim, "ip neigh show "+address.String(), thief.mac)
			}
		}
		thief.sendICMPv6(netip.IPv6LinkLocalAllNodes(), []byte{routerAdvertisement, 6: 1, 15: 0})
		check(web, "ip -6 route show default", "proto ra")
	})
}

func (h *host) sendICMPv6(to netip.Addr, message []byte) {
	address := &unix.SockaddrInet6{Addr: to.As16(), ZoneId: uint32(h.index())}
	h.inside(func() {
		socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW, unix.IPPROTO_ICMPV6)
		must(h.t, err)
		defer unix.Close(socket)
		must(h.t, unix.SetsockoptInt(socket, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, 255))
		must(h.t, unix.SetsockoptInt(socket, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 255))
		must(h.t, unix.Sendto(socket, message, 0, address))
	})
}

// TestFramesForASilentPod: the bridge has forgotten where web is. Its frames must not reach a neighbour that listens.
func TestFramesForASilentPod(t *testing.T) {
	n := newNode(t)
	web, db, thief := n.localPod("web", 2), n.localPod("db", 3), n.localPod("thief", 4)
	thief.shell(`nft 'table netdev seen { chain in { type filter hook ingress device eth0 priority 0; udp dport 80 counter; }; }'`)
	n.withAndWithoutRules(func(works bool) {
		for _, client := range []*host{db, n.host} {
			client.expect(true, web.addresses[0], "udp/80") // it knows web's MAC address now
			before := thief.shell("nft list table netdev seen")
			shell(t, "ip link set %[1]s type bridge_slave learning off; ip link set %[1]s type bridge_slave fdb_flush", web.port)
			client.expect(true, web.addresses[0], "udp/80")
			if after := thief.shell("nft list table netdev seen"); (after != before) != works {
				t.Errorf("from %s: the thief should see the frame: %t\n%s", client.addresses[0], works, after)
			}
		}
	})
}
