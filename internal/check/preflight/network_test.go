package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

func TestPortsAndRoutes(t *testing.T) {
	c := cluster()
	plain := []int{10246, 10248, 10249, 10250, 10256}
	controlPlane := []int{2379, 2380, 2381, 6443, 10246, 10248, 10249, 10250, 10256, 10257, 10259, 10271}
	for _, test := range []struct {
		kind    config.LBKind
		balance bool // keep the node of that role
		node    string
		want    []int
	}{
		{config.VIP, true, "cp-1", controlPlane},
		{config.VIP, true, "w-1", plain},
		{config.VIP, true, "lb-1", []int{6443, 8405, 10248, 10250}},
		{config.VIP, false, "cp-1", sorted(controlPlane, 8405)},
		{config.NodeLocal, false, "cp-1", sorted(controlPlane, 8405, 7443)},
		{config.NodeLocal, false, "w-1", sorted(plain, 8405, 7443)},
		{config.External, false, "cp-1", controlPlane},
		{config.Direct, false, "w-1", plain},
	} {
		c := *c
		c.LoadBalancer = config.LoadBalancing{Kind: test.kind, Port: 7443}
		if !test.balance {
			c.Nodes = c.Nodes[:2]
		}
		i := slices.IndexFunc(c.Nodes, func(n config.Node) bool { return n.Name == test.node })
		if diff := cmp.Diff(test.want, RequiredPorts(&c, c.Nodes[i])); diff != "" {
			t.Errorf("%s of %s: %s", test.node, test.kind, diff)
		}
	}
	pools := *c
	pools.AddressPools = []config.AddressPool{{Name: "public"}}
	if diff := cmp.Diff(sorted(plain, 7946, 17472), RequiredPorts(&pools, c.Nodes[1])); diff != "" {
		t.Errorf("with a pool of addresses: %s", diff)
	}
	pools.AddressPools[0].Peers = []config.Peer{{Router: netip.MustParseAddr("10.9.0.1")}, {Router: netip.MustParseAddr("10.9.0.2"), Nodes: map[string]string{"rack": "none"}}}
	if ask := FactsRequest(&pools, pools.Nodes[1]); fmt.Sprint(ask.Routes) != "[10.0.0.11 10.0.0.31 10.9.0.1]" {
		t.Errorf("with routers: %v", ask.Routes)
	}
	if ask := FactsRequest(&pools, pools.Nodes[2]); slices.Contains(ask.Routes, "10.9.0.1") {
		t.Errorf("a balancer speaks with no router: %v", ask.Routes)
	}
	ask := FactsRequest(c, c.Nodes[1])
	if fmt.Sprint(ask.Routes) != "[10.0.0.11 10.0.0.31]" || len(ask.Ports) != len(plain) || ask.Sync || !FactsRequest(c, c.Nodes[0]).Sync {
		t.Errorf("asks %+v", ask)
	}
}

func sorted(base []int, more ...int) []int {
	return slices.Sorted(slices.Values(slices.Concat(base, more)))
}

func TestFirewall(t *testing.T) {
	forward := node.FirewallFacts{Blocks: []node.FirewallBlock{{
		Chain: "ip filter FORWARD", Routed: true, Flows: []string{"traffic from pods"}, Remedy: []string{"iptables\x1b -I"},
	}}}
	unmanaged := node.FirewallFacts{Tools: []node.FirewallTool{node.UFW}, Commands: []string{"ufw allow 6443/tcp"}}
	closed := unmanaged
	closed.Blocks = []node.FirewallBlock{{Tool: node.UFW, Flows: []string{"API"}}, {Tool: node.UFW, Routed: true}}
	otherSource := node.FirewallFacts{Source: netip.MustParseAddr("10.0.0.5")}
	for name, c := range map[string]struct {
		facts   node.FirewallFacts
		change  func(*config.Cluster, *Machine)
		want    string // in the one problem; "" for none
		warning bool
	}{
		"a policy drops":                {facts: forward, want: "policy drop of ip filter FORWARD"},
		"the remedy has no escape code": {facts: forward, want: "\n    iptables -I"},
		"a member is only warned": {facts: forward, want: "policy drop", warning: true,
			change: func(_ *config.Cluster, m *Machine) { m.Facts.Cluster = ours }},
		"slipway-network accepts for itself": {facts: forward, change: func(c *config.Cluster, _ *Machine) { c.Network.Proxy = "iptables" }},
		"another pod network":                {facts: forward, change: func(c *config.Cluster, _ *Machine) { c.Network.Plugin = config.Off }},
		"unmanaged and closed":               {facts: closed, want: "\n    ufw allow 6443/tcp"},
		"unmanaged, perhaps open":            {facts: unmanaged, want: "\n    ufw allow 6443/tcp", warning: true},
		"a reload would close SSH":           {facts: node.FirewallFacts{Unsaved: []string{"2222/tcp in zone public"}}, want: "2222/tcp"},
		"another source is harmless":         {facts: otherSource},
		"ufw drops another source":           {facts: node.FirewallFacts{Source: otherSource.Source, Tools: unmanaged.Tools}, want: "from 10.0.0.5"},
		"another source in another pod network": {facts: otherSource, want: "from 10.0.0.5", warning: true,
			change: func(c *config.Cluster, _ *Machine) { c.Network.Plugin = config.Off }},
		"pods = false cannot change": {facts: node.FirewallFacts{Tools: unmanaged.Tools}, want: "add your own rules", warning: true,
			change: func(c *config.Cluster, _ *Machine) { c.Network.Plugin, c.Network.Pods = config.Off, netip.Prefix{} }},
	} {
		cluster := cluster()
		cluster.Network.Pods = netip.MustParsePrefix("10.244.0.0/16")
		machines := fit(cluster)
		machines[0].Facts.Firewall = c.facts
		if c.change != nil {
			c.change(cluster, &machines[0])
		}
		found := Check(cluster, ours, machines)
		if c.want == "" && len(found) == 0 {
			continue
		}
		if c.want == "" || len(found) != 1 || found[0].Warning != c.warning || !strings.Contains(found[0].What+found[0].Remedy, c.want) {
			t.Errorf("%s: found %+v, want %q, warning %t", name, found, c.want, c.warning)
		}
	}
}
