package journal

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
)

// TestGuardMachines: a machine says itself which node it is, also to who remembers nothing.
func TestGuardMachines(t *testing.T) {
	r := fleettest.New(t)
	for _, m := range r.Machines {
		m.Facts.Cluster, m.Facts.Node = r.Certs.ClusterID(), m.Node.Name
	}
	r.Machines[2].Facts.Cluster, r.Machines[2].Facts.Node = "", ""
	if err := GuardMachines(r); err != nil {
		t.Error(err)
	}
	r.Machines[1].Facts.Node = "w-7"
	got := fleettest.Objections(t, GuardMachines(r))
	if len(got) != 1 || !strings.HasPrefix(got[0], "Another node's machine: The machine at 10.0.0.21 is w-7 of this cluster") || !strings.Contains(got[0], `Write node "w-7"`) {
		t.Errorf("%q", got)
	}
}
