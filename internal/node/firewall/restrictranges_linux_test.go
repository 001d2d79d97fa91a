package firewall

import (
	"errors"
	"fmt"
	"net"
	"os"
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

// routedNode makes the test's network namespace the node cp-1 of a dual-stack cluster, with one pod and one Service.
// A second namespace on its link has the addresses of w-1 and of a stranger, and routes everything through cp-1.
type routedNode struct {
	t               *testing.T
	here, link, pod netns.NsHandle
}

func newRoutedNode(t *testing.T, network string) *routedNode {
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
	f, m := components.FirewallRules(c, c.Nodes[0]), machine.Machine{Root: t.TempDir()}
	f.Tool = node.RestrictTable
	must(t, Apply(t.Context(), m, f))
	if change, err := Diff(t.Context(), m, f); change != nil || err != nil {
		t.Errorf("after Apply: %+v, %v", change, err)
	}
	return n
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
