package status

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

func TestDriftIsBoundedAndPrintable(t *testing.T) {
	changed := &fleet.Machine{Node: config.Node{Name: "w-1"}, Facts: node.Facts{Drift: slices.Repeat([]string{"file \x1b[2J was changed"}, 1000)}}
	got := driftProblems([]*fleet.Machine{{}, changed})
	if len(got) != 1 || got[0].Node != "w-1" || len(got[0].Message()) > 200 || strings.Contains(got[0].Message(), "\x1b") {
		t.Errorf("got %+v", got)
	}
}

func TestStrayEndpoints(t *testing.T) {
	c := &config.Cluster{
		Endpoint: netip.MustParseAddrPort("10.0.0.100:6443"), LoadBalancer: config.LoadBalancing{Kind: config.VIP},
		Nodes: []config.Node{
			{Name: "cp-1", Role: config.ControlPlane},
			{Name: "w-1", Role: config.Worker}, {Name: "w-2", Role: config.Worker}, {Name: "w-3", Role: config.Worker},
		},
	}
	var machines []*fleet.Machine
	for i, link := range []string{"eth0", "eth0", "kube-ipvs0", ""} {
		machines = append(machines, &fleet.Machine{Node: c.Nodes[i], Facts: node.Facts{Addresses: map[string]string{"10.0.0.100": link}}})
	}
	if got := strayEndpoints(c, machines); len(got) != 1 || got[0].Node != "w-1" || got[0].Warning {
		t.Errorf("got %+v", got)
	}
	former := &fleet.Machine{Node: c.Nodes[1], Facts: node.Facts{Addresses: machines[1].Facts.Addresses, Running: []string{keepalived}}}
	if got := strayEndpoints(c, []*fleet.Machine{former}); got != nil {
		t.Errorf("with a balancer that the file does not know: %+v", got)
	}
	c.LoadBalancer.Kind = config.External // the user's own balancer may run on any machine
	if got := strayEndpoints(c, machines); got != nil {
		t.Errorf("with an external balancer: %+v", got)
	}
}
