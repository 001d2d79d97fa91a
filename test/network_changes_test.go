//go:build torture

package test

import (
	"fmt"
	"maps"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

// changingNetwork is a cluster of two nodes, with a client on cp-1 and a server on w-1.
type changingNetwork struct {
	*cluster
	settings map[string]any // of the network block; nil is left out
	from, to idlePod
	service  string // address and port
}

// TestNetworkChanges changes the network of a cluster under load, and writes docs/results/network-changes.md. Then it tests changes that must not
// go through, and the MTU.
func TestNetworkChanges(t *testing.T) {
	c := &changingNetwork{cluster: newCluster(t, "netchg", "10.63.2", "cp-1=11", "w-1=21"), settings: map[string]any{"proxy": "nftables"}}
	c.must("apply", "-f", c.set("backend", "vxlan"))
	c.allowHostPorts("default")
	c.from, c.to = c.startIdlePod("client", "cp-1", 7007), c.startIdlePod("server", "w-1", 7007)
	c.echoIn(c.to)
	c.service = strings.TrimSpace(c.kubectl("expose", "pod", "server", "--port=7", "-o=jsonpath={.spec.clusterIP}")) + ":7"
	c.putFile("cp-1", "policy.json", `{"apiVersion":"networking.k8s.io/v1","kind":"NetworkPolicy","metadata":{"name":"echo"},
"spec":{"podSelector":{"matchLabels":{"app":"server"}},"ingress":[{"ports":[{"port":7},{"port":7,"protocol":"UDP"}]}]}}`)
	c.kubectl("create", "-f", "/opt/policy.json")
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
		c.part(fmt.Sprint(s.attribute, " ", s.value), func(*testing.T) {
			file := c.set(s.attribute, s.value)
			c.says(c.run("apply", "-f", file, "--yes=false"), 3, "nothing was changed", s.risk)
			fmt.Fprintf(&rows, "| `%s = %#v` | %s |\n", s.attribute, s.value, c.applyUnderLoad(file, s.mtu, s.attribute == "proxy"))
			c.want(0, "plan", "-f", file)
		})
	}
	machine, err := thisMachine()
	if err != nil {
		t.Fatal(err)
	}
	if !t.Failed() {
		writeResult(t, "network-changes", fmt.Sprintf(networkChangesPage, measuredCommit(t), time.Now().Format(time.DateOnly), machine, kubernetesVersion(), &rows))
	}

	c.step("the MTU follows the links", c.detectsMTU)
	c.step("status finds a black hole", c.findsBlackHole)
	c.step("host-gw is refused across a router", c.refusesRouter)
	c.step("a change stops at a node that is cut off", c.stopsAtNode)
	c.step("a host port goes to a new pod after a change of mode", func(*testing.T) {
		c.must("apply", "-f", c.set("proxy", "iptables"))
		c.kubectl("delete", "pod", "server")
		old := c.to.address
		c.to = c.startIdlePod("server", "w-1", 7007)
		c.echoIn(c.to)
		c.settles(1450)
		if rules := c.exec("w-1", "nft", "list", "table", "ip", "cni_hostport"); strings.Contains(rules, old+":") {
			c.t.Errorf("rules for %s are left:\n%s", old, rules)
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
	return c.writeSingle(block + "}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21"))
}

// applyUnderLoad returns the figures of one change. Only with gap may new connections to the Service fail.
func (c *changingNetwork) applyUnderLoad(file string, mtu int, gap bool) string {
	open, err := c.from.dial("tcp", c.service)
	if err != nil {
		c.t.Fatal(err)
	}
	defer open.Close()
	var turn sync.Mutex
	loads := []struct {
		name    string
		percent int64 // that may fail
		stop    func() losses
	}{
		{"packets", 1, steadily(10*time.Millisecond, func() error { return c.from.echo("udp", c.to.address+":7", 100) })},
		{"Service", map[bool]int64{true: 100}[gap], steadily(50*time.Millisecond, func() error { return c.from.echo("tcp", c.service, 100) })},
		{"host port", 1, steadily(50*time.Millisecond, func() error { return c.from.echo("tcp", c.at("w-1")+":7007", 100) })},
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
	r := c.run("apply", "-f", file)
	c.says(r, 0, "cp-1 network done", "w-1 network done")
	service, _, _ := strings.Cut(c.service, ":")
	if left := c.exec("cp-1", "conntrack", "-L", "--orig-dst", service, "--reply-src", service); strings.Contains(left, "SYN_SENT") {
		c.t.Errorf("connections that missed the Service's rules are left:\n%s", left)
	}
	c.settles(mtu)
	row := fmt.Sprintf("%.0f s", r.took.Seconds())
	for _, l := range loads {
		got := l.stop()
		if got.failed*100 > got.all*l.percent {
			c.t.Errorf("%s: %s failed", l.name, got)
		}
		row += " | " + got.String()
	}
	c.t.Log(row)
	return row
}

// settles waits until both pods have the MTU, large messages get through on every way, and the machines have nothing of other settings.
func (c *changingNetwork) settles(mtu int) {
	c.t.Helper()
	eventually(c.t, 2*time.Minute, "the network follows", func() error {
		for _, p := range []idlePod{c.from, c.to} {
			if link, err := inPod(p, func() (*net.Interface, error) { return net.InterfaceByName("eth0") }); err != nil || link.MTU != mtu {
				return fmt.Errorf("pod %s should have MTU %d: %+v, error %w", p.address, mtu, link, err)
			}
		}
		for address, network := range map[string]string{c.to.address + ":7": "udp", c.service: "tcp", c.at("w-1") + ":7007": "tcp"} {
			if err := c.from.echo(network, address, 20000); err != nil {
				return err
			}
		}
		nft, tunnel := c.settings["proxy"] == "nftables", c.settings["backend"] == "vxlan"
		for _, m := range []string{"cp-1", "w-1"} {
			has := c.exec(m, "sh", "-ec", "nft list tables; iptables-save; ip link; ip route")
			for trace, want := range map[string]bool{
				"ip kube-proxy": nft, "ip flannel-ipv4": nft, "KUBE-SERVICES": !nft, "KUBE-SVC": !nft, "FLANNEL-": !nft,
				"flannel.1": tunnel, "/24 via " + c.net: !tunnel, "slipway-policies": c.settings["policies"] != false,
			} {
				if strings.Contains(has, trace) != want {
					return fmt.Errorf("%s should have %q: %v\n%s", m, trace, want, has)
				}
			}
		}
		return nil
	})
}
