package status

import (
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
)

// A disk with volumes is reported if its free space is below both of these. Nothing limits the size of a volume, so
// one that grows takes the space of all.
const (
	leastShare = 15 // percent
	leastFree  = 10 << 30
)

// statusVolumes reports disks with volumes that fill, or are not mounted.
func statusVolumes(f *fleet.Fleet, s *status.Status) {
	if f.Cluster.Volumes.Disabled {
		return
	}
	for _, m := range f.Machines {
		dir := f.Cluster.VolumesDir(m.Node)
		if m.Node.Role != config.LoadBalancer && m.Facts.VolumesDisk != "" {
			missing := preflight.MissingVolumesDisk(m.Node.Name, dir, m.Facts.VolumesDisk)
			missing.Warning = false // it does not block an apply, but pods with volumes cannot start
			s.Problems = append(s.Problems, missing)
			continue
		}
		free, total := m.Facts.DiskFree[dir], m.Facts.DiskTotal[dir]
		if m.Node.Role == config.LoadBalancer || total == 0 || free >= leastFree || free*100 >= total*leastShare {
			continue
		}
		s.Problems = append(s.Problems, check.Problem{
			Node: m.Node.Name, What: fmt.Sprintf("the disk with its volumes, %s, has only %.1f GiB free", dir,
				float64(free)/(1<<30)),
			Remedy: "delete data or claims that are no longer needed, or give the directory a larger disk",
		})
	}
}
