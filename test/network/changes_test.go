//go:build torture

package network

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/slipway/slipway/test/harness"
)

// changingNetwork is a cluster of two nodes, with a client on cp-1 and a server on w-1.
type changingNetwork struct {
	*harness.Cluster
	settings map[string]any // of the network block; nil is left out
	from, to harness.IdlePod
	service  string // address and port
}

// TestNetworkChanges changes the network of a cluster under load, and writes build/results/network-changes.md. Then it tests changes that must not
// go through, and the MTU.
func TestNetworkChanges(t *testing.T) {
	c := &changingNetwork{Cluster: harness.NewCluster(t, "netchg", "10.63.2", "cp-1=11", "w-1=21"), settings: map[string]any{"proxy": "nftables"}}
	c.Must("apply", "-f", c.set("backend", "vxlan"))
	allowHostPorts(c.Cluster, "default")
	c.from, c.to = c.StartIdlePod("client", "cp-1", 7007), c.StartIdlePod("server", "w-1", 7007)
	echoIn(c.Cluster, c.to)
	c.service = strings.TrimSpace(c.Kubectl("expose", "pod", "server", "--port=7", "-o=jsonpath={.spec.clusterIP}")) + ":7"
	c.PutFile("cp-1", "policy.json", `{"apiVersion":"networking.k8s.io/v1","kind":"NetworkPolicy","metadata":{"name":"echo"},
"spec":{"podSelector":{"matchLabels":{"app":"server"}},"ingress":[{"ports":[{"port":7},{"port":7,"protocol":"UDP"}]}]}}`)
	c.Kubectl("create", "-f", "/opt/policy.json")
	c.settles(1450)

	var rows strings.Builder
	for _, s := range []struct {
		attribute string
		value     any
		risk      string
		mtu       int
	}{
		{"backend", "host-gw", "from vxlan to host-gw", 1500},
		{"backend", "vxlan", "from host-gw to vxlan", 1450},
		{"proxy", "iptables", "from nftables to iptables", 1450},
		{"proxy", "nftables", "from iptables to nftables", 1450},
		{"policies", false, "are no longer enforced", 1450},
		{"policies", true, "NetworkPolicies take effect", 1450},
		{"mtu", 1300, "from the detected one to 1300", 1300},
	} {
		c.Part(fmt.Sprint(s.attribute, " ", s.value), func(*testing.T) {
			file := c.set(s.attribute, s.value)
			c.Says(c.Run("apply", "-f", file, "--yes=false"), 3, "nothing was changed", s.risk)
			fmt.Fprintf(&rows, "| `%s = %#v` | %s |\n", s.attribute, s.value, c.applyUnderLoad(file, s.mtu, s.attribute == "proxy"))
			c.Want(0, "plan", "-f", file)
		})
	}
	machine, err := harness.ThisMachine()
	if err != nil {
		t.Fatal(err)
	}
	if !t.Failed() {
		harness.WriteResult(t, "network-changes", fmt.Sprintf(networkChangesPage, harness.MeasuredCommit(t), time.Now().Format(time.DateOnly), machine, harness.KubernetesVersion(), &rows))
	}

	c.Step("the MTU follows the links", c.detectsMTU)
	c.Step("status finds a black hole", c.findsBlackHole)
	c.Step("host-gw is refused across a router", c.refusesRouter)
	c.Step("a change stops at a node that is cut off", c.stopsAtNode)
	c.Step("a host port goes to a new pod after a change of mode", func(*testing.T) {
		c.Must("apply", "-f", c.set("proxy", "iptables"))
		c.Kubectl("delete", "pod", "server")
		old := c.to.Address
		c.to = c.StartIdlePod("server", "w-1", 7007)
		echoIn(c.Cluster, c.to)
		c.settles(1450)
		if rules := c.Exec("w-1", "nft", "list", "table", "ip", "cni_hostport"); strings.Contains(rules, old+":") {
			c.T.Errorf("rules for %s are left:\n%s", old, rules)
		}
	})
}

const networkChangesPage = "# Changes of the network under load\n\nWritten by `make torture RUN=TestNetworkChanges`, commit %s, %s, on %s.\n" + `
Two nodes with Kubernetes %s begin with VXLAN, nftables, and a NetworkPolicy that allows the load.
While each change is applied, a pod on one node sends this load to a pod on the other:

- 100 UDP packets a second
- 20 new TCP connections a second to a Service, and 20 to a host port
- 16 KiB, 20 times a second, on one open connection to the Service

The table counts what got no answer within 5 s, or within a minute on the open connection.

| change | apply | packets, pod to pod | new connections, Service | new connections, host port | open connection, Service |
|---|---|---|---|---|---|
%s`

// set changes an attribute of the network block, and returns the file.
func (c *changingNetwork) set(attribute string, value any) string {
	c.settings[attribute] = value
	maps.DeleteFunc(c.settings, func(_ string, v any) bool { return v == nil })
	block := "network {\n"
	for name, v := range c.settings {
		block += fmt.Sprintf("  %s = %#v\n", name, v)
	}
	return c.WriteSingle(block + "}\n" + harness.NodeBlock("cp-1", "control-plane", "11") + harness.NodeBlock("w-1", "worker", "21"))
}

// applyUnderLoad returns the figures of one change. Only with gap may new connections to the Service fail.
func (c *changingNetwork) applyUnderLoad(file string, mtu int, gap bool) string {
	open, err := dial(c.from, "tcp", c.service)
	if err != nil {
		c.T.Fatal(err)
	}
	defer open.Close()
	var turn sync.Mutex
	loads := []struct {
		name    string
		percent int64 // that may fail
		stop    func() losses
	}{
		{"packets", 1, steadily(10*time.Millisecond, func() error { return echo(c.from, "udp", c.to.Address+":7", 100) })},
		{"Service", map[bool]int64{true: 100}[gap], steadily(50*time.Millisecond, func() error { return echo(c.from, "tcp", c.service, 100) })},
		{"host port", 1, steadily(50*time.Millisecond, func() error { return echo(c.from, "tcp", c.At("w-1")+":7007", 100) })},
		{"open connection", 0, steadily(50*time.Millisecond, func() error {
			turn.Lock()
			defer turn.Unlock()
			err := echoOn(open, 16<<10, time.Minute)
			if err != nil {
				open.Close()
			}
			return err
		})},
	}
	for _, l := range loads {
		defer l.stop()
	}
	r := c.Run("apply", "-f", file)
	c.Says(r, 0, ": network (")
	service, _, _ := strings.Cut(c.service, ":")
	if left := c.Exec("cp-1", "conntrack", "-L", "--orig-dst", service, "--reply-src", service); strings.Contains(left, "SYN_SENT") {
		c.T.Errorf("connections that missed the Service's rules are left:\n%s", left)
	}
	c.settles(mtu)
	row := fmt.Sprintf("%.0f s", r.Took.Seconds())
	for _, l := range loads {
		got := l.stop()
		if got.failed*100 > got.all*l.percent {
			c.T.Errorf("%s: %s failed", l.name, got)
		}
		row += " | " + got.String()
	}
	c.T.Log(row)
	return row
}

// settles waits until both pods have the MTU, large messages get through on every way, and the machines have nothing of other settings.
func (c *changingNetwork) settles(mtu int) {
	c.T.Helper()
	harness.Eventually(c.T, 2*time.Minute, "the network follows", func() error {
		for _, p := range []harness.IdlePod{c.from, c.to} {
			if link, err := harness.InPod(p, func() (*net.Interface, error) { return net.InterfaceByName("eth0") }); err != nil || link.MTU != mtu {
				return fmt.Errorf("pod %s should have MTU %d: %+v, error %w", p.Address, mtu, link, err)
			}
		}
		for address, network := range map[string]string{c.to.Address + ":7": "udp", c.service: "tcp", c.At("w-1") + ":7007": "tcp"} {
			if err := echo(c.from, network, address, 20000); err != nil {
				return err
			}
		}
		nft, tunnel := c.settings["proxy"] == "nftables", c.settings["backend"] == "vxlan"
		for _, m := range []string{"cp-1", "w-1"} {
			has := c.Exec(m, "sh", "-ec", "nft list tables; iptables-save; ip link; ip route")
			for trace, want := range map[string]bool{
				"ip kube-proxy": nft, "ip flannel-ipv4": nft, "KUBE-SERVICES": !nft, "KUBE-SVC": !nft, "FLANNEL-": !nft,
				"flannel.1": tunnel, "/24 via " + c.Net: !tunnel, "slipway-policies": c.settings["policies"] != false,
			} {
				if strings.Contains(has, trace) != want {
					return fmt.Errorf("%s should have %q: %v\n%s", m, trace, want, has)
				}
			}
		}
		return nil
	})
}
