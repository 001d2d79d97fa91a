package firewall

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// neighbor connects the test's network namespace, as cp-1, to a second one that has the addresses of the other
// machines, of a pod and of a stranger. It returns a function that reports whether a datagram or a connection from one
// of those reaches an address and port of cp-1.
func neighbor(t *testing.T) func(from, network, server string) bool {
	nodetest.UnshareNetwork(t)
	here, err := netns.Get()
	must(t, err)
	there, err := netns.New()
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(here.Close(), there.Close())) })
	shell(t, fmt.Sprintf(`ip link add eth0 up type veth peer eth0 netns /proc/%d/fd/%d
		for a in 10.9.0.12 10.9.0.21 10.9.0.22 10.9.0.66 10.244.0.5; do ip address add $a/8 dev eth0; done`, os.Getpid(), here))
	must(t, netns.Set(here))
	shell(t, "ip address add 10.9.0.11/8 dev eth0; ip address add 10.9.0.100/32 dev eth0; ip address add 10.244.1.1/32 dev eth0; ip link set eth0 up")
	return func(from, network, server string) bool {
		t.Helper()
		dial := func(local net.Addr) (net.Conn, error) {
			must(t, netns.Set(there))
			defer func() { must(t, netns.Set(here)) }()
			return (&net.Dialer{LocalAddr: local, Timeout: 200 * time.Millisecond}).Dial(network, server)
		}
		before := dropped(t)
		for range 50 { // until the packet has arrived or was counted as dropped
			var conn net.Conn
			if network == "tcp" {
				_, err = dial(&net.TCPAddr{IP: net.ParseIP(from)})
			} else if conn, err = dial(&net.UDPAddr{IP: net.ParseIP(from)}); err == nil {
				must(t, conn.SetDeadline(time.Now().Add(200*time.Millisecond)))
				_, err = conn.Write([]byte("x"))
				must(t, err)
				_, err = conn.Read(make([]byte, 1))
				must(t, conn.Close())
			}
			if errors.Is(err, unix.ECONNREFUSED) || dropped(t) != before { // nothing listens
				return errors.Is(err, unix.ECONNREFUSED)
			}
		}
		t.Fatalf("%s from %s to %s: %v", network, from, server, err)
		return false
	}
}

// dropped returns the counters of all rules.
func dropped(t *testing.T) string {
	out, err := exec.Command("nft", "list", "ruleset").Output()
	must(t, err)
	return strings.Join(regexp.MustCompile(`packets \d+`).FindAllString(string(out), -1), " ")
}

func TestRestrict(t *testing.T) {
	needtest.Program(t, "nft", "nftables")
	reaches := neighbor(t)
	shell(t, "echo 0 >/proc/sys/net/ipv4/icmp_ratemask")
	ctx, m, f := t.Context(), machine.Machine{Root: t.TempDir()}, rulesFor(t, "cp-1", node.RestrictTable)
	differs := func() bool {
		change, err := Diff(ctx, m, f)
		must(t, err)
		return change != nil
	}
	if !differs() {
		t.Error("no difference before the first apply")
	}
	must(t, Apply(ctx, m, f))
	const plane, worker, joiner, stranger, pod = "10.9.0.12", "10.9.0.21", "10.9.0.22", "10.9.0.66", "10.244.0.5"
	for _, c := range []struct {
		network string
		server  string
		want    []string
	}{
		{"tcp", "10.9.0.11:22", []string{plane, worker, stranger, pod}},
		{"tcp", "10.9.0.11:6443", []string{plane, worker, stranger, pod}},
		{"tcp", "10.9.0.11:2379", []string{plane}},
		{"tcp", "10.9.0.11:10250", []string{plane, worker}},                // no pod is on this link
		{"tcp", "10.9.0.100:6443", []string{plane, worker, stranger, pod}}, // the endpoint
		{"tcp", "10.9.0.100:2379", []string{plane}},
		{"tcp", "10.9.0.100:10250", []string{plane, worker}},
		{"tcp", "10.9.0.100:10270", []string{plane, worker}},
		{"udp", "10.9.0.11:8472", []string{plane, worker}},
		{"udp", "10.9.0.100:8472", []string{plane, worker}},
		{"udp", "10.244.1.1:8472", nil}, // the gateway of its pods
	} {
		got := slices.DeleteFunc([]string{plane, worker, stranger, pod}, func(from string) bool { return !reaches(from, c.network, c.server) })
		if !slices.Equal(got, c.want) {
			t.Errorf("%s %s is reached from %v, want %v", c.network, c.server, got, c.want)
		}
	}

	members := node.AddressGroups{node.Nodes: prefixes(joiner)}
	for i := range 2000 { // no two are neighbors
		members.Add(netip.AddrFrom4([4]byte{10, 10, byte(i / 100), byte(i % 100 * 2)}), node.Nodes)
	}
	must(t, Admit(ctx, m, members))
	if !reaches(joiner, "udp", "10.9.0.11:8472") || reaches(joiner, "tcp", "10.9.0.11:2380") || differs() {
		t.Error("a machine that has joined must reach VXLAN and not etcd, and must be no difference")
	}

	var keeper Keeper
	must(t, keeper.Restore(m))
	shell(t, "nft flush ruleset")
	if !differs() {
		t.Error("no difference after a flush")
	}
	must(t, keeper.Restore(m))
	if reaches(stranger, "tcp", "10.9.0.11:10250") || !reaches(joiner, "tcp", "10.9.0.11:10250") {
		t.Error("Restore has not brought the rules back")
	}

	for range 2 {
		must(t, Remove(ctx, m, f.Tool))
	}
	must(t, errors.Join(keeper.Restore(m), Admit(ctx, m, members)))
	if left, _ := filepath.Glob(m.Path(dir, "*")); !reaches(stranger, "tcp", "10.9.0.11:2379") || len(left) > 0 {
		t.Errorf("after Remove the port is closed, or files are left: %v", left)
	}
}

func TestTableChangesWhenServerListensEverywhere(t *testing.T) {
	digest := func(anyAddress bool) string {
		flow := node.Flow{Name: "metrics", Protocol: "tcp", Restricted: true, AnyAddress: anyAddress}
		return string(newTable(node.Firewall{Flows: []node.Flow{flow}}).comment)
	}
	if digest(false) == digest(true) {
		t.Error("the old table would stay, and leave the port open on other addresses")
	}
}

// routedNode makes the test's network namespace the node cp-1 of a dual-stack cluster, with one pod and one Service.
// A second namespace on its link has the addresses of w-1 and of a stranger, and routes everything through cp-1.
type routedNode struct {
	t               *testing.T
	here, link, pod netns.NsHandle
	rules           node.Firewall
	machine         machine.Machine
}

// newRoutedNode returns a closed node. It has direct routes to the pods of w-1, as if its backend were about to change.
func newRoutedNode(t *testing.T, network string) *routedNode {
	n := newOpenNode(t, network)
	n.apply()
	return n
}

func newOpenNode(t *testing.T, network string) *routedNode {
	needtest.Program(t, "nft", "nftables")
	nodetest.UnshareNetwork(t)
	n := &routedNode{t: t}
	var err error
	n.here, err = netns.Get()
	must(t, err)
	attach := func(device, script string) netns.NsHandle {
		there, err := netns.New()
		must(t, err)
		shell(t, fmt.Sprintf("ip link set lo up; ip link add eth0 index 9 up type veth peer %s netns /proc/%d/fd/%d\n", device, os.Getpid(), n.here)+script)
		must(t, netns.Set(n.here))
		return there
	}
	const settings = `cd /proc/sys/net; echo 0 >ipv6/conf/default/accept_dad; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding`
	shell(t, settings)
	n.link = attach("eth0", `for a in 21 66; do ip address add 10.9.0.$a/24 dev eth0; ip address add fd00:9::$a/64 dev eth0 nodad; done
		ip address add 10.244.2.5/32 dev eth0; ip address add fd00:10:244:2::5/128 dev eth0 nodad; ip address add fe80::66/64 dev eth0 nodad
		ip route add default via 10.9.0.11; ip route add default via fd00:9::11`)
	n.pod = attach("cni0", `ip address add 10.244.1.5/24 dev eth0; ip address add fd00:10:244:1::5/64 dev eth0 nodad
		ip address add fe80::5/64 dev eth0 nodad; ip route add default via 10.244.1.1; ip route add default via fd00:10:244:1::1`)
	t.Cleanup(func() { must(t, errors.Join(n.here.Close(), n.link.Close(), n.pod.Close())) })
	shell(t, `ip link set lo up; ip link set eth0 up; ip link set cni0 up
		ip address add 10.9.0.11/24 dev eth0; ip address add 10.244.1.1/24 dev cni0
		for a in fd00:9::11 fd00:10::11 fe80::11; do ip address add $a/64 dev eth0 nodad; done
		ip address add fd00:10:244:1::1/64 dev cni0 nodad
		ip route add 10.244.2.0/24 via 10.9.0.21; ip route add fd00:10:244:2::/64 via fd00:9::21
		nft 'table inet proxy {
			chain services {
				type nat hook prerouting priority dstnat
				ip daddr { 10.96.0.10, 192.0.2.1 } dnat to 10.244.1.5
				ip6 daddr { fd00:10:96::10, 2001:db8::1 } dnat to fd00:10:244:1::5
				tcp dport 30080 dnat ip to 10.244.1.5
				tcp dport 30080 dnat ip6 to fd00:10:244:1::5
				ip6 daddr fd00:9::11 tcp dport 30081 meta mark set 0x4000 dnat ip6 to fd00:10:244:2::5
			}
			chain masquerading { type nat hook postrouting priority srcnat; meta mark 0x4000 masquerade; }
		}'`)
	c, err := config.ReadStored("the test's cluster", fmt.Appendf(nil, `cluster "test" { kubernetes = %q }
		load_balancer "node_local" {}
		network {
			%s
		}
		node "cp-1" {
			role    = "control-plane"
			address = ["10.9.0.11", "fd00:9::11"]
		}
		node "w-1" {
			role    = "worker"
			address = ["10.9.0.21", "fd00:9::21"]
		}
		`, kubeversion.Known().Default(), network), config.LoadOptions{})
	must(t, err)
	n.rules, n.machine = components.FirewallRules(c, c.Nodes[0]), machine.Machine{Root: t.TempDir()}
	n.rules.Tool = node.RestrictTable
	return n
}

func (n *routedNode) apply() {
	n.t.Helper()
	must(n.t, Apply(n.t.Context(), n.machine, n.rules))
	if change, err := Diff(n.t.Context(), n.machine, n.rules); change != nil || err != nil {
		n.t.Errorf("after Apply: got %+v, %v; want no difference", change, err)
	}
}

func (n *routedNode) inside(namespace netns.NsHandle, do func()) {
	must(n.t, netns.Set(namespace))
	defer func() { must(n.t, netns.Set(n.here)) }()
	do()
}

// expect opens a connection to a port on which nothing listens. It must be refused, or else be counted as dropped.
func (n *routedNode) expect(arrives bool, namespace netns.NsHandle, from, to string) {
	n.t.Helper()
	before := dropped(n.t)
	var err error
	for range 200 {
		n.inside(namespace, func() {
			_, err = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: 50 * time.Millisecond}).Dial("tcp", to)
		})
		if refused := errors.Is(err, unix.ECONNREFUSED); refused || dropped(n.t) != before {
			if refused != arrives {
				n.t.Errorf("from %s to %s: %v; should arrive: %t", from, to, err, arrives)
			}
			return
		}
	}
	n.t.Errorf("from %s to %s: %v", from, to, err)
}

func TestRestrictClosesPodsAndServices(t *testing.T) {
	n := newRoutedNode(t, "")
	for _, family := range []struct {
		stranger, worker, remotePod, pod string
		internal, published              []string
	}{
		{"10.9.0.66", "10.9.0.21", "10.244.2.5", "10.244.1.5",
			[]string{"10.244.1.5:80", "10.244.1.1:80", "10.96.0.10:53"}, []string{"10.9.0.11:30080", "192.0.2.1:80"}},
		{"fd00:9::66", "fd00:9::21", "fd00:10:244:2::5", "fd00:10:244:1::5",
			[]string{"[fd00:10:244:1::5]:80", "[fd00:10:244:1::1]:80", "[fd00:10:96::10]:53"}, []string{"[fd00:9::11]:30080", "[2001:db8::1]:80"}},
	} {
		for _, to := range family.internal {
			n.expect(true, n.link, family.worker, to)
			n.expect(true, n.link, family.remotePod, to)
			n.expect(false, n.link, family.stranger, to)
		}
		for _, to := range family.published {
			n.expect(true, n.link, family.stranger, to)
		}
		n.expect(true, n.pod, family.pod, net.JoinHostPort(family.stranger, "80")) // the reply passes
	}
	for _, port := range []string{"2379", "2380", "10250", "10270"} {
		n.expect(false, n.link, "fd00:9::66", "[fd00:10::11]:"+port)
		n.expect(false, n.link, "", "[fe80::11%9]:"+port)
	}
	n.expect(true, n.link, "", "[fe80::11%9]:22")

	// The pod probes its gateway from its link-local address.
	before := dropped(t)
	n.inside(n.pod, func() { shell(t, "ip neigh change fd00:10:244:1::1 dev eth0 nud probe") })
	n.expect(true, n.pod, "fd00:10:244:1::5", "[fd00:10:244:1::1]:80")
	if dropped(t) != before {
		t.Error("a neighbor solicitation of the pod was dropped")
	}
}

func TestRestrictLeavesRoutedPodsOpen(t *testing.T) {
	n := newRoutedNode(t, "backend = \"host-gw\"\nmasquerade = \"ipv4\"")
	n.expect(true, n.link, "fd00:9::66", "[fd00:10:244:1::5]:80")
	n.expect(false, n.link, "fd00:9::66", "[fd00:10:96::10]:53")
	n.expect(false, n.link, "10.9.0.66", "10.244.1.5:80")
}

// The kernel prefers the second address of cp-1, which is closer to those of pods. The other node would drop that.
func TestNodeReachesPodsFromItsDeclaredAddress(t *testing.T) {
	n := newRoutedNode(t, `backend = "host-gw"`)
	var listener net.Listener
	var err error
	n.inside(n.link, func() { listener, err = net.Listen("tcp6", "[::]:30081") })
	must(t, err)
	defer listener.Close()
	for _, c := range []struct {
		namespace netns.NsHandle
		to, want  string
	}{
		{n.here, "[fd00:10:244:2::5]:30081", "fd00:9::11"},
		{n.pod, "[fd00:9::11]:30081", "fd00:9::11"}, // a NodePort
		{n.pod, "[fd00:10:244:2::5]:30081", "fd00:10:244:1::5"},
	} {
		var client net.Conn
		n.inside(c.namespace, func() { client, err = net.DialTimeout("tcp", c.to, 20*time.Second) })
		must(t, err)
		server, err := listener.Accept()
		must(t, err)
		if got := server.RemoteAddr().(*net.TCPAddr).IP.String(); got != c.want {
			t.Errorf("a connection to %s comes from %s, want %s", c.to, got, c.want)
		}
		must(t, errors.Join(client.Close(), server.Close()))
	}
}

// With VXLAN, all that is meant for pods arrives through the tunnel. A neighbor can forge a source, but not that.
func TestRestrictDropsForgedSources(t *testing.T) {
	n := newRoutedNode(t, "")
	n.expect(true, n.link, "10.244.2.5", "10.244.1.5:80") // w-1 has not changed its backend yet
	shell(t, "ip route delete 10.244.2.0/24; ip route delete fd00:10:244:2::/64")
	must(t, new(Keeper).Restore(n.machine))
	for from, closed := range map[string][]string{
		"10.244.2.5":       {"10.244.1.5:80", "10.96.0.10:53", "10.9.0.11:10250", "10.9.0.11:30080"},
		"10.9.0.21":        {"10.244.1.5:80", "10.96.0.10:53"},
		"fd00:10:244:2::5": {"[fd00:10:244:1::5]:80", "[fd00:10:96::10]:53", "[fd00:9::11]:10250"},
		"fd00:9::21":       {"[fd00:10:244:1::5]:80"},
	} {
		for _, to := range closed {
			n.expect(false, n.link, from, to)
		}
	}
	n.expect(true, n.link, "10.9.0.21", "10.9.0.11:10250")
	n.expect(true, n.link, "10.9.0.66", "10.9.0.11:30080")
	n.expect(true, n.link, "fd00:9::66", "[2001:db8::1]:80")
	for _, to := range []string{"10.9.0.11:10250", "10.244.1.1:80", "10.9.0.66:80", "[fd00:9::11]:10250", "[fd00:10:244:1::1]:80"} {
		n.expect(true, n.pod, "", to)
	}
	shell(t, "ip link set eth0 down; ip link set eth0 name flannel.1 up")
	n.expect(true, n.link, "10.9.0.21", "10.244.1.5:80")
	n.expect(false, n.link, "10.9.0.66", "10.244.1.5:80")
}

// sourceAt returns the address from which a connection out of namespace arrives at to, an address on the link.
func (n *routedNode) sourceAt(namespace netns.NsHandle, to string) string {
	client, server := n.connect(namespace, n.link, "", to)
	must(n.t, errors.Join(client.Close(), server.Close()))
	return server.RemoteAddr().(*net.TCPAddr).IP.String()
}

// connect returns both ends of a connection between two namespaces.
func (n *routedNode) connect(clients, servers netns.NsHandle, from, to string) (client, server net.Conn) {
	var listener net.Listener
	var err error
	n.inside(servers, func() { listener, err = net.Listen("tcp", to) })
	must(n.t, err)
	defer listener.Close()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: 20 * time.Second}
	n.inside(clients, func() { client, err = dialer.Dial("tcp", to) })
	must(n.t, err)
	server, err = listener.Accept()
	must(n.t, err)
	return client, server
}

// The routes of cp-1 prefer another address, as with a second card. It must be admitted also while its table waits.
func TestNodeReachesClosedPortsFromItsDeclaredAddress(t *testing.T) {
	n := newOpenNode(t, "")
	shell(t, `ip address add 10.9.0.77/24 dev eth0; ip route add 10.9.0.21 dev eth0 src 10.9.0.77
		ip address add fd00:9::77/64 dev eth0 nodad; ip route add fd00:9::21 dev eth0 src fd00:9::77`)
	for _, n.rules.Waits = range []bool{true, false} {
		n.apply()
		for _, c := range []struct {
			namespace netns.NsHandle
			to, want  string
		}{
			{n.here, "10.9.0.21:10250", "10.9.0.11"},
			{n.here, "10.9.0.21:10270", "10.9.0.11"},
			{n.pod, "10.9.0.21:10250", "10.9.0.11"},
			{n.here, "[fd00:9::21]:10250", "fd00:9::11"},
			{n.here, "10.9.0.21:2049", "10.9.0.77"}, // the owner's own traffic
		} {
			if got := n.sourceAt(c.namespace, c.to); got != c.want {
				t.Errorf("waiting: %t: a connection to %s comes from %s, want %s", n.rules.Waits, c.to, got, c.want)
			}
		}
	}
}

func TestWaitingTableClosesOnce(t *testing.T) {
	n := newOpenNode(t, "")
	n.rules.Waits = true
	n.apply()
	n.expect(true, n.link, "10.9.0.66", "10.244.1.5:80")
	client, server := n.connect(n.link, n.here, "10.9.0.66", "10.9.0.11:10250")
	closed := n.rules
	closed.Waits = false
	if change, err := Diff(t.Context(), n.machine, closed); err != nil || change == nil || change.Action != node.Create {
		t.Errorf("closing is the change %+v, %v; want a creation, which needs consent", change, err)
	}

	must(t, StopWaiting(t.Context(), n.machine))
	n.apply() // as a command with an older declaration would
	n.expect(false, n.link, "10.9.0.66", "10.244.1.5:80")
	n.expect(false, n.link, "10.9.0.66", "10.9.0.11:10250")
	_, err := client.Write([]byte("x"))
	must(t, errors.Join(err, server.SetDeadline(time.Now().Add(20*time.Second))))
	if _, err := server.Read(make([]byte, 1)); err != nil {
		t.Errorf("a connection from before: got %v, want it to go on", err)
	}
	must(t, errors.Join(client.Close(), server.Close()))
}

func TestRestrictClosesWhatItCanOfAnotherNetwork(t *testing.T) {
	for network, open := range map[string][]string{
		"plugin = false":                {},
		"plugin = false\nproxy = false": {"10.244.1.5:80"},
		"plugin = false\npods = false":  {"10.244.1.5:80", "10.96.0.10:53", "10.9.0.11:10250"},
	} {
		t.Run(network, func(t *testing.T) {
			n := newRoutedNode(t, network)
			for _, to := range []string{"10.244.1.5:80", "10.96.0.10:53", "10.9.0.11:10250", "10.9.0.11:2379", "10.9.0.11:10270"} {
				n.expect(slices.Contains(open, to), n.link, "10.9.0.66", to)
			}
			n.expect(true, n.pod, "", "10.9.0.11:10250")
			n.expect(true, n.link, "10.244.2.5", "10.96.0.10:53")
		})
	}
}
