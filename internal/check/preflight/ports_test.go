package preflight

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/config"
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
