package status

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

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

func TestStatusVolumes(t *testing.T) {
	f := fleettest.New(t)
	f.Cluster.Volumes.Directory = "/var/lib/volumes"
	told := func(free int64) string {
		s := &status.Status{}
		for _, m := range f.Machines {
			dir := f.Cluster.VolumesDir(m.Node)
			m.Facts.DiskFree, m.Facts.DiskTotal = map[string]int64{dir: free << 30}, map[string]int64{dir: 40 << 30}
		}
		statusVolumes(f, s)
		var out []string
		for _, p := range s.Problems {
			if !p.Warning { // the cluster is degraded
				out = append(out, p.Node+": "+p.Message())
			}
		}
		return strings.Join(out, "\n")
	}
	if got := told(6); got != "" {
		t.Errorf("15 %% free: %s", got)
	}
	if got := told(2); !strings.Contains(got, "/var/lib/volumes, has only 2.0 GiB free") {
		t.Errorf("5 %% free: %q", got)
	}
	f.Machines[0].Facts.VolumesDisk = "/var"
	if got := told(6); !strings.Contains(got, "is not mounted at /var, so no volume is made in /var/lib/volumes") {
		t.Errorf("without the disk: %q", got)
	}
	f.Cluster.Volumes.Disabled = true
	if got := told(2); got != "" {
		t.Errorf("without volumes: %s", got)
	}
}
