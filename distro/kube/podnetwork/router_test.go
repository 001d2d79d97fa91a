package podnetwork

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

const (
	randomMAC = "d2:11:22:33:44:55"
	addTunnel = "ip link add flannel.1 up address 0e:53:0a:f4:09:00 type vxlan id 1 dstport 8472 dev eth0 nolearning"
)

// honest returns the claim of node w-i, with the range 10.244.i.0/24 and the address 10.0.0.i. A lower i is older.
func honest(i int) subnetlease.Claim {
	subnet := netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", i))
	return subnetlease.Claim{Node: fmt.Sprint("w-", i), Created: int64(i), PodCIDRs: subnet.String(), Announced: true,
		Backend: subnetlease.VXLAN, Data: subnetlease.DeriveMAC(subnet).BackendData(), Address: fmt.Sprint("10.0.0.", i), OwnAddress: true}
}

func withRandomMAC(c subnetlease.Claim) subnetlease.Claim {
	c.Data = `{"VNI":1,"VtepMAC":"` + randomMAC + `"}`
	return c
}

// bootMachine moves the test to a new network namespace, which has the interfaces of w-9.
func bootMachine(t *testing.T) {
	t.Helper()
	ownNetwork(t)
	shell(t, "ip link add eth0 up type veth peer switch; ip link set switch up; ip address add 10.0.0.9/24 dev eth0; "+addTunnel)
}

// startRouter returns the router of a slipway-network that has just started on w-9.
func startRouter(backend string, was previous) *router {
	subnet := netip.MustParsePrefix("10.244.9.0/24")
	own := subnetlease.Lease{Node: "w-9", Subnet: subnet, Address: netip.MustParseAddr("10.0.0.9"), Backend: backend, MAC: subnetlease.DeriveMAC(subnet)}
	return newRouter(netip.MustParsePrefix("10.244.0.0/16"), own, "eth0", was)
}

func announcements(claims ...subnetlease.Claim) map[string]announcement {
	all := map[string]announcement{}
	for _, c := range claims {
		all[c.Node] = announcement{claim: c}
	}
	return all
}

// entries returns the routes and the tunnel's entries, sorted.
func entries(t *testing.T) string {
	t.Helper()
	lines := strings.Split(shell(t, "ip -4 route; ip -4 neigh show nud permanent; bridge fdb show dev flannel.1"), "\n")
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// mustSync syncs, and returns the entries.
func mustSync(t *testing.T, r *router, claims ...subnetlease.Claim) string {
	t.Helper()
	if err := r.sync(announcements(claims...)); err != nil {
		t.Fatal(err)
	}
	return entries(t)
}

func TestTheVictimKeepsItsEntries(t *testing.T) {
	forge := func(i int, change func(*subnetlease.Claim)) subnetlease.Claim {
		c := honest(i)
		change(&c)
		return c
	}
	claimRange := func(i int, cidr string) subnetlease.Claim {
		return withRandomMAC(forge(i, func(c *subnetlease.Claim) { c.PodCIDRs = cidr }))
	}
	for name, attack := range map[string]subnetlease.Claim{
		"its MAC, by an older node":      forge(1, func(c *subnetlease.Claim) { c.Data = honest(2).Data }),
		"its range":                      claimRange(3, "10.244.2.0/24"),
		"half of it, by an older node":   claimRange(1, "10.244.2.0/25"),
		"this node's range":              claimRange(1, "10.244.9.0/24"),
		"its address as range":           claimRange(1, "10.0.0.2/32"),
		"this node's address":            forge(1, func(c *subnetlease.Claim) { c.Address = "10.0.0.9" }),
		"an address that is not its own": forge(1, func(c *subnetlease.Claim) { c.OwnAddress = false }),
	} {
		t.Run(name, func(t *testing.T) {
			bootMachine(t)
			r, own, victim := startRouter(subnetlease.VXLAN, previous{}), honest(9), honest(2)
			want := mustSync(t, r, own, victim)
			for _, entry := range []string{"10.244.2.0/24 via 10.244.2.0 dev flannel.1 onlink", "10.244.2.0 dev flannel.1 lladdr 0e:53:0a:f4:02:00",
				"0e:53:0a:f4:02:00 dst 10.0.0.2"} {
				if !strings.Contains(want, entry) {
					t.Fatalf("%q is missing from%s", entry, want)
				}
			}
			check := func(when, got string) {
				if got != want {
					t.Errorf("%s: got%s\nwant%s", when, got, want)
				}
			}
			check("during the attack", mustSync(t, r, own, victim, attack))
			if _, peers := r.peers(); len(peers) != 1 {
				t.Errorf("the MTU depends on %v", peers)
			}
			check("after the attacker is deleted", mustSync(t, r, own, victim))
			check("after a restart", mustSync(t, startRouter(subnetlease.VXLAN, previous{}), own, victim, attack))
			bootMachine(t)
			check("after a reboot", mustSync(t, startRouter(subnetlease.VXLAN, previous{}), own, victim, attack))
		})
	}
}

func TestTheIncumbentKeepsARandomMAC(t *testing.T) {
	bootMachine(t)
	attacker, victim := withRandomMAC(honest(1)), withRandomMAC(honest(2))
	want := mustSync(t, startRouter(subnetlease.VXLAN, previous{}), victim)
	disguised := attacker
	disguised.Address = victim.Address
	for _, claims := range [][]subnetlease.Claim{{attacker, victim}, {disguised, victim}, {attacker, victim}, {disguised, victim}, {victim}} {
		got := mustSync(t, startRouter(subnetlease.VXLAN, previous{}), claims...)
		for entry := range strings.Lines(want) {
			if !strings.Contains(got, entry) {
				t.Errorf("with %v, %q is missing from%s", claims, entry, got)
			}
		}
	}
}

func TestEntriesOfUpstreamsFlannelGo(t *testing.T) {
	bootMachine(t)
	shell(t, "ip route add default via 10.0.0.254; ip route add 10.244.200.0/24 via 10.0.0.254 proto static")
	want := mustSync(t, startRouter(subnetlease.VXLAN, previous{}), honest(2))
	shell(t, `ip route add 10.0.0.11/32 via 10.0.0.11 dev flannel.1 onlink; ip neigh add 10.0.0.11 lladdr `+randomMAC+` dev flannel.1
		bridge fdb add `+randomMAC+` dev flannel.1 dst 10.0.0.1; bridge fdb replace 0e:53:0a:f4:02:00 dev flannel.1 dst 10.0.0.1
		bridge fdb append 00:00:00:00:00:00 dev flannel.1 dst 10.0.0.1; bridge fdb append 00:00:00:00:00:00 dev flannel.1 dst 10.0.0.3
		ip route add 10.244.2.0/25 via 10.0.0.1; ip route add 10.0.0.12/32 via 10.0.0.3`)
	direct := honest(3)
	direct.PodCIDRs, direct.Backend = "10.0.0.12/32", subnetlease.HostGW
	path := filepath.Join(t.TempDir(), "subnet.env")
	if err := os.WriteFile(path, []byte("FLANNEL_NETWORK=10.244.0.0/16\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := startRouter(subnetlease.VXLAN, readPrevious(path))
	if got := mustSync(t, r, honest(2), direct); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}

	// From now on, a claim that describes a route of the machine's owner does not delete it.
	config := testConfig()
	if err := writeSubnetFile(path, config, config.networks(), 1450); err != nil {
		t.Fatal(err)
	}
	direct.PodCIDRs, direct.Address = "0.0.0.0/0", "10.0.0.254"
	for _, r := range []*router{r, startRouter(subnetlease.VXLAN, readPrevious(path))} {
		if got := mustSync(t, r, honest(2), direct); got != want {
			t.Errorf("got%s\nwant%s", got, want)
		}
	}
}

func TestARefusedRouteBlocksNoOther(t *testing.T) {
	bootMachine(t)
	far := honest(1)
	far.Backend, far.Address = subnetlease.HostGW, "192.0.2.1"
	err := startRouter(subnetlease.VXLAN, previous{}).sync(announcements(far, honest(2)))
	if got := entries(t); err == nil || !strings.Contains(err.Error(), "192.0.2.1") || !strings.Contains(got, "10.244.2.0/24 via") {
		t.Errorf("got the error %v, and%s", err, got)
	}
}

func TestARejectionIsLoggedOnce(t *testing.T) {
	defer klog.CaptureState().Restore()
	var log bytes.Buffer
	klog.LogToStderr(false)
	klog.SetOutputBySeverity("WARNING", &log)
	klog.SetOutputBySeverity("INFO", new(bytes.Buffer))
	r, rejected := startRouter(subnetlease.VXLAN, previous{}), []subnetlease.Rejection{{Node: "w-1", Reason: "forged"}}
	for _, now := range [][]subnetlease.Rejection{rejected, rejected, nil, rejected} {
		r.report(now)
	}
	if got := strings.Count(log.String(), "node w-1: forged"); got != 2 {
		t.Errorf("want a line for each of two attacks, got\n%s", &log)
	}
}

// TestEntriesReturn lets another program remove each kind of state. Only the kernel's notifications tell the router.
func TestEntriesReturn(t *testing.T) {
	for name, fault := range map[string]string{
		"the tunnel is gone":   "ip link del flannel.1",
		"the tunnel is down":   "ip link set flannel.1 down",
		"the tunnel's address": "ip -4 address flush dev flannel.1",
		"the tunnel's route":   "ip route del 10.244.2.0/24",
		"an ARP entry":         "ip neigh del 10.244.2.0 dev flannel.1",
		"an FDB entry":         "bridge fdb del 0e:53:0a:f4:02:00 dev flannel.1 dst 10.0.0.2",
		"a plain route":        "ip route replace 10.244.3.0/24 via 10.0.0.77",
		"the node's interface": "ip link set eth0 down; ip link set eth0 up",
		"the node's address":   "ip address del 10.0.0.9/24 dev eth0; ip address add 10.0.0.9/24 dev eth0",
		"the bridge is down":   "ip link set cni0 down",
		"the bridge's address": "ip -4 address flush dev cni0",
		"the bridge's route":   "ip route del 10.244.9.0/24",
		"a former range":       "ip address add 10.244.8.1/24 dev cni0",
		"forwarding":           "echo 0 >/proc/sys/net/ipv4/ip_forward",
		"forwarding on eth0":   "echo 0 >/proc/sys/net/ipv4/conf/eth0/forwarding",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bootMachine(t)
			shell(t, "ip link add cni0 type bridge")
			direct := honest(3)
			direct.Backend = subnetlease.HostGW
			r := startRouter(subnetlease.VXLAN, previous{})
			nodes := &nodeWatch{store: cache.NewStore(cache.MetaNamespaceKeyFunc)}
			err := errors.Join(nodes.store.Add(nodeOf(honest(2))), nodes.store.Add(nodeOf(direct)), r.sync(nodes.list()))
			if err != nil {
				t.Fatal(err)
			}
			const state = `{ ip -4 route | sed 's/ linkdown//'; ip -4 -o address | awk '{print $2, $4}'
				ip -4 neigh show nud permanent; bridge fdb show dev flannel.1
				cat /proc/sys/net/ipv4/conf/eth0/forwarding; } | sort`
			want := shell(t, state)
			for _, entry := range []string{
				"flannel.1 10.244.9.0/32", "cni0 10.244.9.1/24", "10.244.9.0/24 dev cni0", "\n1\n",
			} {
				if !strings.Contains("\n"+want, entry) {
					t.Fatalf("%q is missing from\n%s", entry, want)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			disturbed, err := r.watchKernel(ctx)
			if err != nil {
				t.Fatal(err)
			}
			script := exec.CommandContext(ctx, "sh", "-ec",
				fault+`; until [ "$(`+state+`)" = "$0" ]; do sleep 0.1; done`, strings.TrimSuffix(want, "\n"))
			if err := script.Start(); err != nil {
				t.Fatal(err)
			}
			done := make(chan error, 1)
			go func() { done <- script.Wait(); cancel() }()
			r.keep(ctx, nodes, disturbed)
			if err := <-done; err != nil {
				t.Errorf("%v: got\n%swant\n%s", err, shell(t, state), want)
			}
		})
	}
}

func TestMixedBackends(t *testing.T) {
	for _, c := range []struct {
		own, other string
		direct     bool
	}{{"vxlan", "vxlan", false}, {"vxlan", "host-gw", true}, {"host-gw", "vxlan", true}, {"host-gw", "host-gw", true}} {
		t.Run(c.own+" to "+c.other, func(t *testing.T) {
			bootMachine(t)
			other := honest(2)
			mustSync(t, startRouter(subnetlease.VXLAN, previous{}), other)
			other.Backend = c.other
			r := startRouter(c.own, previous{})
			mustSync(t, r, other)
			if err := removeTunnel(ipv4); err != nil {
				t.Fatal(err)
			}
			got := shell(t, "ip route; ip link")
			if strings.Contains(got, "10.244.2.0/24 via 10.0.0.2 dev eth0") != c.direct || strings.Contains(got, ipv4.tunnel) == c.direct {
				t.Errorf("want a plain route instead of the tunnel: %v, got\n%s", c.direct, got)
			}
			if err := r.sync(nil); err != nil || strings.Contains(shell(t, "ip route"), "10.244.2.0") {
				t.Errorf("the route of a deleted node stays: %v", err)
			}
		})
	}
}
