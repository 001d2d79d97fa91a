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

	"github.com/slipway/slipway/internal/base/needtest"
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
		{"tcp", "10.9.0.11:10250", []string{plane, worker, pod}},
		{"tcp", "10.9.0.100:6443", []string{plane, worker, stranger, pod}}, // the endpoint
		{"tcp", "10.9.0.100:2379", []string{plane}},
		{"tcp", "10.9.0.100:10250", []string{plane, worker, pod}},
		{"tcp", "10.9.0.100:10270", []string{plane, worker}},
		{"udp", "10.9.0.11:8472", []string{plane, worker}},
		{"udp", "10.244.1.1:8472", []string{plane, worker}}, // the gateway of its pods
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

	shell(t, "nft flush ruleset")
	if !differs() {
		t.Error("no difference after a flush")
	}
	must(t, Restore(ctx, m))
	if reaches(stranger, "tcp", "10.9.0.11:10250") || !reaches(joiner, "tcp", "10.9.0.11:10250") {
		t.Error("Restore has not brought the rules back")
	}

	for range 2 {
		must(t, Remove(ctx, m, f.Tool))
	}
	must(t, errors.Join(Restore(ctx, m), Admit(ctx, m, members)))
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
