package preflight

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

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
		"flannel accepts for itself": {facts: forward, change: func(c *config.Cluster, _ *Machine) { c.Network.Proxy = "iptables" }},
		"another pod network":        {facts: forward, change: func(c *config.Cluster, _ *Machine) { c.Network.Plugin = config.None }},
		"unmanaged and closed":       {facts: closed, want: "\n    ufw allow 6443/tcp"},
		"unmanaged, perhaps open":    {facts: unmanaged, want: "\n    ufw allow 6443/tcp", warning: true},
		"a reload would close SSH":   {facts: node.FirewallFacts{Unsaved: []string{"2222/tcp in zone public"}}, want: "2222/tcp"},
		"another source is harmless": {facts: otherSource},
		"another source is dropped": {facts: otherSource, want: "from 10.0.0.5",
			change: func(c *config.Cluster, _ *Machine) { c.Firewall.Restrict = true }},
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
