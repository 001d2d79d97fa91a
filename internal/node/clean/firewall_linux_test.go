package clean

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"

	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestCleanRemovesOurRulesAndLinksOnly(t *testing.T) {
	nodetest.UnshareNetwork(t)
	c, err := nftables.New()
	if err != nil {
		t.Fatal(err)
	}
	c.AddTable(&nftables.Table{Name: "kube-proxy", Family: nftables.TableFamilyIPv6})
	mine := c.AddTable(&nftables.Table{Name: "mine", Family: nftables.TableFamilyINet})
	c.AddChain(&nftables.Chain{Name: "KEPT", Table: mine})
	addIptables(c, "nat", false)   // nothing in it but ours
	addIptables(c, "filter", true) // the owner has a rule, too
	if err := c.Flush(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"cni0", "br0"} {
		if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(removeNftables(), removeLinks(nodetest.New(t), nil, []string{"10.1.2.3"})); err != nil {
		t.Fatal(err)
	}
	var left []string
	tables, err := c.ListTables()
	if err != nil {
		t.Fatal(err)
	}
	chains, err := c.ListChains()
	if err != nil {
		t.Fatal(err)
	}
	for _, table := range tables {
		left = append(left, table.Name)
	}
	for _, ch := range chains {
		rules, err := c.GetRules(ch.Table, ch)
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, strings.Repeat("rule ", len(rules))+"in "+ch.Name)
	}
	if d := cmp.Diff([]string{"mine", "filter", "in KEPT", "rule in INPUT"}, left); d != "" {
		t.Error(d)
	}
	if _, err := netlink.LinkByName("cni0"); err == nil {
		t.Error("cni0 is left")
	}
	if _, err := netlink.LinkByName("br0"); err != nil {
		t.Error("br0 is gone")
	}
}

// addIptables makes a table as iptables and kube-proxy would, with a chain that is jumped to.
func addIptables(c *nftables.Conn, name string, theirs bool) {
	table := c.AddTable(&nftables.Table{Name: name, Family: nftables.TableFamilyIPv4})
	ours := c.AddChain(&nftables.Chain{Name: "KUBE-SERVICES", Table: table})
	other := c.AddChain(&nftables.Chain{Name: "CNI-X", Table: table})
	input := c.AddChain(&nftables.Chain{Name: "INPUT", Table: table, Type: nftables.ChainTypeFilter, Hooknum: nftables.ChainHookInput, Priority: nftables.ChainPriorityFilter})
	jump := func(from *nftables.Chain, to string) {
		c.AddRule(&nftables.Rule{Table: table, Chain: from, Exprs: []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictJump, Chain: to}}})
	}
	jump(input, "KUBE-SERVICES")
	jump(ours, "CNI-X")
	c.AddRule(&nftables.Rule{Table: table, Chain: other, Exprs: []expr.Any{&expr.Verdict{Kind: expr.VerdictReturn}}})
	if theirs {
		c.AddRule(&nftables.Rule{Table: table, Chain: input, Exprs: []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictAccept}}})
	}
}
