package podnetwork

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/lease"
	"github.com/flannel-io/flannel/pkg/trafficmngr/nftables"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/repair"
)

// ownNetwork gives the test's thread, and the programs that it starts, a network of their own.
func ownNetwork(t *testing.T) {
	t.Helper()
	if testing.Short() || os.Getuid() != 0 {
		t.Skip("needs root to make a network namespace: run it as root, without -short")
	}
	runtime.LockOSThread() // the thread ends with the test, and its network with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatalf("a network of its own: %v: run this as root", err)
	}
}

// TestRulesComeBack: each flush makes the kernel call for a repair, which puts the rule back.
func TestRulesComeBack(t *testing.T) {
	ownNetwork(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	rules := firewall{config: testConfig(), network: testConfig().Network}
	rules.config.EnableNFTables = true
	faults := []string{"nft flush ruleset", "nft flush table ip flannel-ipv4"}
	err := repair.Keep(ctx, func(ctx context.Context) error {
		if err := rules.repair(ctx); err != nil || !strings.Contains(shell(t, "nft list ruleset"), "masquerade") {
			t.Fatalf("the rule is not back: %v", err)
		}
		if len(faults) == 0 {
			cancel()
			return nil
		}
		shell(t, faults[0])
		faults = faults[1:]
		return nil
	})
	if err != nil || !errors.Is(ctx.Err(), context.Canceled) {
		t.Fatalf("%v, with the faults %q left", err, faults)
	}
}

// A pod that can send any packet must not reach what listens on the node's loopback, although portmap allows that
// route.
func TestPodsDoNotReachLoopback(t *testing.T) {
	ownNetwork(t)
	pod, err := net.ListenUDP("udp4", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer pod.Close()
	ns, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Close()
	ownNetwork(t)
	shell(t, fmt.Sprintf(`there=/proc/%d/fd/%d; ip link set lo up; ip link add cni0 up type veth peer eth0 netns $there
		ip address add 10.244.9.1/24 dev cni0; echo 1 >/proc/sys/net/ipv4/conf/cni0/route_localnet
		nsenter --net=$there sh -ec 'ip link set eth0 up; ip address add 10.244.9.2/24 dev eth0
		echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet
		ip route add 127.0.0.1 via 10.244.9.1'`, os.Getpid(), int(ns)))
	server, err := net.ListenUDP("udp4", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	firstToArrive := func(addresses ...string) string {
		for _, to := range addresses {
			address := &net.UDPAddr{IP: net.ParseIP(to), Port: server.LocalAddr().(*net.UDPAddr).Port}
			if _, err := pod.WriteToUDP([]byte(to), address); err != nil {
				t.Fatal(err)
			}
		}
		packet := make([]byte, 16)
		if err := server.SetDeadline(time.Now().Add(time.Minute)); err != nil {
			t.Fatal(err)
		}
		n, err := server.Read(packet)
		if err != nil {
			t.Fatal(err)
		}
		return string(packet[:n])
	}
	firstToArrive("127.0.0.1") // without the rules, it does
	if err := raiseTables(t.Context(), testConfig().Network, true); err != nil {
		t.Fatal(err)
	}
	if got := firstToArrive("127.0.0.1", "10.244.9.1"); got != "10.244.9.1" {
		t.Errorf("the packet to %s has arrived", got)
	}
}

// TestRuleActsLikeFlannels sends packets through flannel's rules, and through ours in their place.
func TestRuleActsLikeFlannels(t *testing.T) {
	ownNetwork(t)
	const setUp = "ip link set lo up; ip address add 198.51.100.1/32 dev lo; ip route add local default dev lo; ip route add 224.0.0.0/4 dev lo"
	if out, err := exec.CommandContext(t.Context(), "sh", "-ec", setUp).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	network, own := ip.IP4Net{IP: ip.MustParseIP4("10.244.0.0"), PrefixLen: 16}, &lease.Lease{Subnet: ip.IP4Net{IP: ip.MustParseIP4("10.244.3.0"), PrefixLen: 24}}
	var upstream nftables.NFTablesManager
	if err := upstream.Init(t.Context()); err != nil {
		t.Fatal(err)
	}
	var none ip.IP4Net
	var no6 ip.IP6Net
	if err := upstream.SetupAndEnsureMasqRules(t.Context(), network, none, none, no6, no6, no6, own, resyncSeconds, false); err != nil {
		t.Fatal(err)
	}
	upstream.SetupAndEnsureForwardRules(t.Context(), network, no6, resyncSeconds)
	want := []string{"10.244.3.5 to 192.0.2.5, mark 0x0", "10.244.4.5 to 192.0.2.5, mark 0x0"}
	if got := masqueraded(t); !slices.Equal(got, want) {
		t.Errorf("flannel masquerades %q, want %q", got, want)
	}
	for _, before := range []string{"flannel's rules", "our rule"} {
		if err := raiseTables(t.Context(), testConfig().Network, true); err != nil {
			t.Fatal(err)
		}
		if got := masqueraded(t); !slices.Equal(got, want) {
			t.Errorf("in place of %s, ours masquerades %q, want %q", before, got, want)
		}
	}
}

// masqueraded sends packets between this node's pods, other pods and the outside. It lists those that arrive with another source.
func masqueraded(t *testing.T) (changed []string) {
	t.Helper()
	server, err := net.ListenUDP("udp4", &net.UDPAddr{})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	if err := server.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	hosts := []string{"10.244.3.5", "10.244.4.5", "192.0.2.5"}
	for _, from := range hosts {
		for _, to := range append(hosts, "224.0.0.1") {
			for _, mark := range []int{0, 0x4000} {
				packet := fmt.Sprintf("%s to %s, mark %#x", from, to, mark)
				send(t, from, fmt.Sprintf("%s:%d", to, server.LocalAddr().(*net.UDPAddr).Port), mark)
				_, source, err := server.ReadFromUDP(make([]byte, 1))
				if err != nil {
					t.Fatalf("%s: %v", packet, err)
				}
				if source.IP.String() != from {
					changed = append(changed, packet)
				}
			}
		}
	}
	return changed
}

func send(t *testing.T, from, to string, mark int) {
	t.Helper()
	dialer := net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from)}, Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			if err := unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, mark); err != nil {
				t.Error(err)
			}
		})
	}}
	conn, err := dialer.Dial("udp4", to)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
}
