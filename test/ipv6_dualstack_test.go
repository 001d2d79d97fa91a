//go:build torture

package test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv6"
)

const dualStackService = `{apiVersion: v1, kind: Service, metadata: {name: both},
spec: {type: LoadBalancer, ipFamilyPolicy: RequireDualStack, selector: {app: open}, ports: [{port: 80, targetPort: http}]}}`

// TestDualStack makes a cluster with both IP families on machines with firewalls. One of them has its IPv6 default
// route from a router advertisement, and the others have none.
func TestDualStack(t *testing.T) {
	declared := []string{"cp-1", "w-1", "w-2"}
	c := newCluster(t, "dual", "10.162.0", "cp-1=11")
	c.advertiseRouter("cp-1")
	c.labUp("cp-1=11", "w-1=21/like-ubuntu", "w-2=22/like-rocky", "w-3=23")
	single := `load_balancer "node_local" {}` + "\n" + nodeBlock("cp-1", "control-plane", "11") +
		nodeBlock("w-1", "worker", "21") + nodeBlock("w-2", "worker", "22")
	write := func(network string) string {
		return c.writeSingle(labAddress.ReplaceAllString(single, `[$0, "`+c.prefix6()+`NET.$1"]`) +
			fmt.Sprintf("firewall { restrict = true }\naddress_pool \"both\" { addresses = [\"NET.200\", %q] }\nnetwork {\n%s\n}\n",
				c.address6("200"), network))
	}
	const state = "ip -6 route | cut -d ' ' -f 1-5; cd /proc/sys/net/ipv6/conf; grep . */forwarding */accept_ra"
	before, file := c.exec("cp-1", "sh", "-c", state), write("")
	c.step("apply", func(t *testing.T) {
		c.comesUp(file, declared)
		if got := c.exec("cp-1", "ip", "-6", "route", "show", "default"); !strings.Contains(got, "proto ra") {
			t.Errorf("the advertised route is gone: %q", got)
		}
	})
	c.part("a machine joins by hand, and leaves", func(*testing.T) {
		c.bring("w-3")
		printed := c.parseJoin(c.must("token", "create", "--print-join-command", "-f", file))
		c.put(printed.token, 0o600, "w-3")
		c.by("w-3", 0, "is a node of the cluster", printed.withoutHash()+printed.hash)
		c.says(c.run("kubectl", "get", "node", "w-3", "-o", "yaml"), 0, "address: "+c.address6("23"))
		c.by("w-3", 0, "", "reset --yes")
	})
	c.part("policies", func(*testing.T) { c.policiesAreEnforced("w-1", "w-2") })
	c.part("Services and host ports", func(*testing.T) {
		c.createInShop(dualStackService, strings.Replace(c.shopPod("open", "cp-1"), "8080}", "8080, hostPort: 8081}", 1))
		c.answersInBothFamilies()
	})
	c.part("a node repairs both families", func(*testing.T) {
		c.inNetworkOf("cp-1", "nft", "flush ruleset ip6")
		c.exec("cp-1", "ip", "link", "delete", "flannel-v6.1")
		c.answersInBothFamilies()
	})
	c.part("status tests the second family", func(*testing.T) {
		c.inNetworkOf("cp-1", "nft", "add table ip6 broken; add chain ip6 broken in { type filter hook input priority 0; };"+
			"add rule ip6 broken in udp dport 8472 drop")
		defer c.inNetworkOf("cp-1", "nft", "delete table ip6 broken")
		c.says(c.run("status"), 1, "over IPv6")
	})
	c.part("status sees that the bridge bypasses netfilter", func(*testing.T) {
		c.exec("cp-1", "sysctl", "net.bridge.bridge-nf-call-iptables=0")
		defer c.exec("cp-1", "sysctl", "net.bridge.bridge-nf-call-iptables=1")
		c.says(c.run("status"), 1, "bridge-nf-call-iptables")
	})
	c.runUpstreamTests(file)
	c.part("the families cannot change", func(*testing.T) {
		defer write("")
		c.says(c.run("plan", "-f", c.writeSingle(single)), 3, "made with IPv4 and IPv6")
	})
	c.part("host-gw, iptables and a routed prefix", func(t *testing.T) {
		c.comesUp(write("backend = \"host-gw\"\nproxy = \"iptables\"\nmasquerade = \"ipv4\""), declared)
		c.answersInBothFamilies()
		for family, want := range map[string]bool{"ip": true, "ip6": false} {
			rules := c.exec("cp-1", "sh", "-c", faultTools+"nft list ruleset "+family)
			if strings.Contains(rules, "FLANNEL-POSTRTG") != want || strings.Contains(rules, "flannel-ipv") {
				t.Errorf("want masquerading for %s: %v, got\n%s", family, want, rules)
			}
		}
	})
	c.part("destroy", func(t *testing.T) {
		c.must("destroy", "-f", file, "--yes", "--purge")
		if after := c.exec("cp-1", "sh", "-c", state); after != before {
			t.Error(diff(before, after))
		}
	})
}

// TestDualStackByHand makes a cluster whose primary family is IPv6 with init and join.
func TestDualStackByHand(t *testing.T) {
	c := newCluster(t, "dualhand", "10.163.0", "cp-1=11", "w-1=21")
	c.bring("cp-1", "w-1")
	c.by("cp-1", 0, "", "init --bundle slipway.bundle --pods fd00:1::/56,10.244.0.0/16")
	printed := c.parseJoin(c.by("cp-1", 0, "--ca-hash", "token create --print-join-command"))
	c.putFile("w-1", "token", printed.token)
	c.by("w-1", 0, "is a node of the cluster", printed.withoutHash()+printed.hash)
	c.by("cp-1", 0, fmt.Sprintf("[%q, %q]", c.address6("21"), c.at("w-1")), "export")
	c.by("w-1", 0, "", "reset --yes")
}

// answersInBothFamilies waits until the pod "open" answers at each address of its Service, and at its host port.
func (c *cluster) answersInBothFamilies() {
	c.t.Helper()
	addresses := []string{c.at("cp-1") + ":8081", "[" + c.address6("11") + "]:8081", c.net + ".200:80", "[" + c.address6("200") + "]:80"}
	for _, address := range addresses {
		eventually(c.t, time.Minute, address, func() error {
			conn, err := net.DialTimeout("tcp", address, time.Second)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
	for ip := range strings.FieldsSeq(c.inShop("get", "service", "both", "-o", "jsonpath={.spec.clusterIPs[*]}")) {
		c.exec("w-1", "curl", "-sS", "--max-time", "2", "--retry", "5", "--retry-all-errors", net.JoinHostPort(ip, "80"))
	}
}

// advertiseRouter announces this host as the default router of the lab, until machine has the route (RFC 4861, section 4.2).
func (c *cluster) advertiseRouter(machine string) {
	conn, err := icmp.ListenPacket("ip6:ipv6-icmp", "::")
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.IPv6PacketConn().SetMulticastLoopback(false); err != nil {
		c.t.Fatal(err)
	}
	advertisement := [16]byte{0: byte(ipv6.ICMPTypeRouterAdvertisement), 6: 0x20} // valid for 0x2000 seconds
	eventually(c.t, time.Minute, "the advertised route", func() error {
		_, err := conn.IPv6PacketConn().WriteTo(advertisement[:], &ipv6.ControlMessage{HopLimit: 255},
			&net.IPAddr{IP: net.IPv6linklocalallnodes, Zone: "lab-" + c.name})
		if got := c.exec(machine, "ip", "-6", "route"); err == nil && !strings.Contains(got, "proto ra") {
			return fmt.Errorf("the routes are %q", got)
		}
		return err
	})
	// This host does not forward, and would say so in a neighbor advertisement. That deletes the route (section 7.2.5).
	bridge, err := net.InterfaceByName("lab-" + c.name)
	if err != nil {
		c.t.Fatal(err)
	}
	route := strings.Fields(c.exec(machine, "ip", "-6", "route", "show", "default")) // default via ROUTER dev DEVICE …
	c.exec(machine, "ip", "-6", "neighbor", "replace", route[2], "dev", route[4],
		"lladdr", bridge.HardwareAddr.String(), "router", "nud", "permanent")
}
