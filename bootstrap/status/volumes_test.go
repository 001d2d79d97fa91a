package status

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/check/status"
)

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
