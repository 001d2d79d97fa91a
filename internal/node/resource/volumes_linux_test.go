package resource_test

import (
	"os"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/node/resource"
)

const (
	volumes     = "/data/volumes"
	volumesMark = volumes + "/" + layout.VolumesMark
)

// applyVolumes converges, and wants the disk at missing to be reported. The mark must be there only if none is.
func applyVolumes(t *testing.T, m machine.Machine, missing string) {
	t.Helper()
	convergetest.Converge(t, m, nodetest.State(node.Resource{Dir: &node.Dir{Path: volumes, Mode: 0o700, Volumes: true}}))
	inv, err := inventory.Read(m)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := resource.MissingDisk(m, inv, volumes); got != missing || err != nil {
		t.Errorf("the missing disk is %q, %v, want %q", got, err, missing)
	}
	if got := nodetest.Has(m, volumesMark); got != (missing == "") {
		t.Errorf("the mark is there: %t", got)
	}
}

func TestVolumesStayOnTheirDisk(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	for name, c := range map[string]struct {
		point  string
		before func(*testing.T, machine.Machine)
	}{
		"at the directory":              {volumes, func(*testing.T, machine.Machine) {}},
		"above the directory":           {"/data", func(*testing.T, machine.Machine) {}},
		"behind a link":                 {"/mnt/a b", func(t *testing.T, m machine.Machine) { nodetest.Link(t, m, "/mnt/a b", "/data") }},
		"mounted after the first apply": {"/data", func(t *testing.T, m machine.Machine) { applyVolumes(t, m, "") }},
		"only in fstab at the first apply": {"/data", func(t *testing.T, m machine.Machine) {
			nodetest.Write(t, m, "/etc/fstab", "/dev/a / ext4 defaults\n#/dev/c /data/volumes ext4 defaults\n/dev/b /data/ xfs nofail 0 2\n")
			applyVolumes(t, m, "/data")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := nodetest.NewWithMounts(t)
			c.before(t, m)
			nodetest.Mount(t, m, "/disk", c.point)
			applyVolumes(t, m, "")

			nodetest.Unmount(t, m, c.point)
			applyVolumes(t, m, c.point)
			nodetest.Mount(t, m, "/another disk", c.point)
			applyVolumes(t, m, c.point)
			nodetest.Unmount(t, m, c.point)
			nodetest.Mount(t, m, "/disk", c.point)
			applyVolumes(t, m, "")

			// The operator gives the disk up, as the remedy says.
			nodetest.Unmount(t, m, c.point)
			nodetest.Write(t, m, volumesMark, "")
			applyVolumes(t, m, "")
		})
	}
}

func TestVolumesOnTheSystemDisk(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	nodetest.Write(t, m, "/etc/fstab", "/dev/b /data xfs noauto\n/dev/c /dat xfs defaults\n/dev/d none swap sw\n")
	applyVolumes(t, m, "")
	if err := os.RemoveAll(m.Path(volumes)); err != nil {
		t.Fatal(err)
	}
	applyVolumes(t, m, "")

	nodetest.Write(t, m, volumes+"/claim", "data")
	convergetest.Converge(t, m, nodetest.State())
	if !nodetest.Has(m, volumesMark) {
		t.Error("the mark has not stayed with the volumes")
	}
	if err := os.Remove(m.Path(volumes, "claim")); err != nil {
		t.Fatal(err)
	}
	convergetest.Converge(t, m, nodetest.State())
	if nodetest.Has(m, volumes) {
		t.Error("the directory is left, although it has no volumes")
	}
}

func TestVolumesStayClosedAfterTheirRelease(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	if err := os.MkdirAll(m.Path(volumes), 0o755); err != nil {
		t.Fatal(err)
	}
	applyVolumes(t, m, "")
	nodetest.Write(t, m, volumes+"/claim", "data")
	convergetest.Converge(t, m, nodetest.State())
	info, err := os.Stat(m.Path(volumes))
	if err != nil {
		t.Fatal(err)
	}
	if mode := info.Mode().Perm(); mode != 0o700 {
		t.Errorf("the directory has the mode %o, want 700", mode)
	}
}
