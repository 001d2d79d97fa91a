package apply

import (
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// TestVersionComesFromTheMachines: an old state directory cannot take a cluster back, and learns of an unfinished upgrade.
func TestVersionComesFromTheMachines(t *testing.T) {
	for name, c := range map[string]struct {
		cached, file string
		running      []string
		refusal      string
		from         string // of the change of version that the apply makes
	}{
		"an old checkout":             {"1.28.4", "1.28.4", []string{"1.30.3", "1.30.3"}, "The cluster runs 1.30.3, and an apply goes up only", ""},
		"an old state directory":      {"1.28.4", "1.30.3", []string{"1.30.3", "1.30.3"}, "", ""},
		"another's upgrade, old file": {"1.29.4", "1.29.4", []string{"1.29.4", "1.30.3"}, "A change from 1.29.4 to 1.30.3 is unfinished", ""},
		"another's upgrade, new file": {"1.29.4", "1.30.3", []string{"1.30.3", "1.29.4"}, "", "1.29.4"},
	} {
		r := fixedMembers(t)
		r.fleet.Cluster.Kubernetes = c.cached
		if err := r.removal.SaveApplied(r.rollout().Applied()); err != nil {
			t.Fatal(err)
		}
		r.fleet.Cluster.Kubernetes, r.fleet.Machines = c.file, nil
		for i, version := range c.running {
			m := r.fleet.NewMachine(fleettest.NewNode(fmt.Sprint("cp-", i+1), config.ControlPlane, fmt.Sprint("127.0.0.", i+101)))
			h := fleettest.DirHost{Unprivileged: fleettest.Unprivileged{Local: host.NewLocal()}, Root: t.TempDir()}
			h.Write(t, map[string]string{fleet.APIServerManifest: "spec: {containers: [{image: 'slipway.local/kube:v" + version + "'}]}"})
			m.Host, m.Facts.Cluster = h, r.fleet.Certs.ClusterID()
			r.fleet.Machines = append(r.fleet.Machines, m)
		}
		if err := recallVersion(t.Context(), r.fleet, false); err != nil {
			t.Fatal(err)
		}
		err := r.guardFile()
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(fmt.Sprint(fleettest.Objections(t, err)), c.refusal) {
			t.Errorf("%s: %v", name, err)
		}
		if (r.change == nil) != (c.from == "") || r.change != nil && r.change.From != c.from {
			t.Errorf("%s: %+v", name, r.change)
		}
	}
}
