package preflight

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/internal/node"
)

const ours = "0123456789abcdef0123456789abcdef"

func cluster() *config.Cluster {
	machine := func(name string, role config.Role, address string) config.Node {
		return config.Node{Name: name, Role: role, Address: netip.MustParseAddr(address)}
	}
	return &config.Cluster{
		Name: "prod", Endpoint: netip.MustParseAddrPort("10.0.0.100:6443"), LoadBalancer: config.LoadBalancing{Kind: config.VIP},
		Network: config.Network{Proxy: "nftables", Backend: "vxlan"},
		Nodes: []config.Node{
			machine("cp-1", config.ControlPlane, "10.0.0.11"), machine("w-1", config.Worker, "10.0.0.21"), machine("lb-1", config.LoadBalancer, "10.0.0.31"),
		},
	}
}

// fit are machines with nothing wrong, of the least size.
func fit(c *config.Cluster) []Machine {
	var out []Machine
	for _, n := range c.Nodes {
		memory := int64(700 * mib)
		if n.Role == config.ControlPlane {
			memory = 1700 * mib
		}
		out = append(out, Machine{Node: n, Facts: node.Facts{
			Arch: "amd64", Kernel: "6.1.0-37-amd64", Systemd: true, Cgroup: 2, CapResource: true, CPUs: 2, MemoryBytes: memory,
			Hostname: n.Name, MachineID: "id of " + n.Name, Addresses: map[string]string{n.Address.String(): "eth0"}, MTU: map[string]int{"eth0": 1500},
			DiskFree:   map[string]int64{"/": 512 * mib, "/var/lib/containerd": 256 * mib, "/var/lib/etcd": 512 * mib, "/var/lib/kubelet": 256 * mib},
			FileSystem: map[string]uint64{"/": 1, "/var/lib/containerd": 2, "/var/lib/etcd": 3, "/var/lib/kubelet": 4},
			Resolvers:  []string{"192.0.2.53"},
		}})
	}
	return out
}

func TestFitMachinesPass(t *testing.T) {
	c := cluster()
	if found := Check(c, ours, fit(c)); len(found) > 0 {
		t.Errorf("found %+v", found)
	}
}

// TestEverythingAtOnce: all machines' findings are told, not the first one's.
func TestEverythingAtOnce(t *testing.T) {
	c := cluster()
	machines := fit(c)
	for i := range machines {
		machines[i].Facts.MissingControllers, machines[i].Facts.Systemd = []string{"memory"}, false
	}
	if found := Check(c, "", machines); len(found) != 6 {
		t.Errorf("%d findings: %+v", len(found), found)
	}
}

// TestBeforeThereIsACluster: without an authority yet no machine is ours, not even one that says it belongs to "".
func TestBeforeThereIsACluster(t *testing.T) {
	c := cluster()
	machines := fit(c)
	machines[0].Facts.Ports = map[int]string{2379: "etcd"}
	machines[1].Facts.Cluster = ours
	found := Check(c, "", machines)
	if len(found) != 2 || found[0].What != "port 2379 is taken by etcd" || found[1].Node != "w-1" {
		t.Errorf("%+v", found)
	}
}

func TestTwins(t *testing.T) {
	c := cluster()
	machines := fit(c)
	machines[1].Facts.MachineID, machines[2].Facts.MachineID = machines[0].Facts.MachineID, machines[0].Facts.MachineID
	machines[2].Facts.Hostname = machines[1].Facts.Hostname
	want := []check.Problem{
		{Node: "lb-1", What: "same hostname as w-1: w-1", Remedy: "give each machine its own: `hostnamectl hostname NAME`"},
		{Node: "lb-1", What: "same machine-id as cp-1: id of cp-1", Remedy: "`rm /etc/machine-id && systemd-machine-id-setup`, then reboot"},
		{Node: "w-1", What: "same machine-id as cp-1: id of cp-1", Remedy: "`rm /etc/machine-id && systemd-machine-id-setup`, then reboot"},
	}
	for range 10 { // a map is walked inside
		if diff := cmp.Diff(want, Check(c, ours, machines)); diff != "" {
			t.Fatal(diff)
		}
	}
}

func TestHop(t *testing.T) {
	for _, test := range []struct{ from, to, want string }{
		{"1.28.4", "1.28.4", ""},
		{"1.28.4", "1.29.4", ""},
		{"1.28.9", "1.28.10", ""},
		{versiontest.Older(), kubeversion.Default(), "Write `kubernetes = \"" + versiontest.Previous() + "\"` first"},
		{"1.20.1", "1.30.3", "does not know the version between"},
		{"1.30.3", "1.29.4", "slipway rollback"},
		{"1.30.10", "1.30.9", "an apply goes up only"},
		{"what", "1.30.1", "cannot be read"},
	} {
		got := UpgradeObstacle(test.from, test.to)
		if test.want == "" && got != "" || !strings.Contains(got, test.want) {
			t.Errorf("%s → %s: %q, want %q", test.from, test.to, got, test.want)
		}
	}
}

func TestSharedAddressNeedsOneLink(t *testing.T) {
	c := cluster()
	c.Nodes = append(c.Nodes, config.Node{Name: "lb-far", Role: config.LoadBalancer, Address: netip.MustParseAddr("10.0.1.11")})
	machines := fit(c)
	for i := range 3 { // only lb-1 must reach it directly
		machines[i].Facts.Routers = map[string]string{"10.0.1.11": "10.0.0.1"}
	}
	problems := Check(c, "", machines)
	if len(problems) != 1 || problems[0].Warning || !strings.Contains(fmt.Sprint(problems), "cannot move to lb-far") {
		t.Errorf("got %+v, want a refusal that names lb-far", problems)
	}
	c.LoadBalancer.Interface = "eth0"
	if problems := Check(c, "", machines); len(problems) > 0 {
		t.Errorf("with an interface: got %+v", problems)
	}
}
