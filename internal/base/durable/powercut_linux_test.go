package durable_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/lab/loopdisk"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/statedir"
)

// TestChangesSurviveAPowerCut makes changes on a real file system, and cuts its power as soon as each has returned.
// The files must be the same before and after the cut.
func TestChangesSurviveAPowerCut(t *testing.T) {
	disk := mountDisk(t)
	m := machine.Machine{Root: disk.Dir}
	ctx, text := t.Context(), []byte("text")
	inState := func(change func(*statedir.Dir) error) func() error {
		return func() error {
			dir, err := statedir.Open(m.Path("/home/.slipway/one"))
			if err != nil {
				return err
			}
			return errors.Join(change(dir), dir.Close())
		}
	}
	nodetest.Write(t, m, layout.EtcdWAL+"/0.wal", "entries")
	nodetest.Write(t, m, "/etc/owned", "the owner's")
	nodetest.Write(t, m, "/etc/systemd/system/multi-user.target.wants/other.service", "")
	if err := durable.SyncFS(disk.Dir); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name   string
		change func() error
	}{
		{"a file is replaced", func() error { return files.ReplacePrivate(m.Path("/etc/new/file"), text) }},
		{"a link is copied", func() error {
			return errors.Join(files.ReplaceLink(m.Path("/etc/link"), "owned"), files.Copy(m.Path("/etc/link"), m.Path("/etc/copy")))
		}},
		{"a mode changes", func() error { return files.SetAttributes(m.Path("/etc/new"), 0o700, 0, 0) }},
		{"a unit is enabled", func() error {
			return errors.Join(os.Symlink("../a.service", m.Path(layout.Units, "multi-user.target.wants/a.service")), files.SyncUnitLinks(m))
		}},
		{"the inventory is written", func() error { return inventory.Write(m, &inventory.Inventory{Node: "cp-1"}) }},
		{"a blob arrives", func() error { nodetest.StoreBinary(t, m, "/bin/a", "program"); return nil }},
		{"a part converges", func() error {
			part := nodetest.State(nodetest.Dir("/opt/dir"), nodetest.File("/etc/owned", "ours"), nodetest.StoreBinary(t, m, "/bin/a", "program"))
			part.Partial = true
			return converge.Converge(ctx, m, part)
		}},
		{"the whole converges", func() error { return converge.Converge(ctx, m, nodetest.State()) }},
		{"etcd's data is moved aside", func() error { return etcddata.MoveAside(m, node.Owner{}, false) }},
		{"the state is written", inState(func(d *statedir.Dir) error { return d.Update(func(s *statedir.State) { s.Epoch++ }) })},

		{"the state is moved aside", inState(func(d *statedir.Dir) error { return d.MoveAside(m.Path("/home/former")) })},
		{"a user's file is written", func() error { return safefile.WriteSecret(m.Path("/home/kubeconfig"), text, 0o600) }},
		{"a backup is stored", func() error { return store.Dir(m.Path("/backups/one")).Put(ctx, "a.age", m.Path("/etc/owned")) }},
	} {
		t.Run(step.name, func(t *testing.T) {
			before := listFiles(t, disk)
			if err := step.change(); err != nil {
				t.Fatal(err)
			}
			want := listFiles(t, disk)
			if want == before {
				t.Fatal("the step has changed nothing")
			}
			cutPower(t, disk)
			if diff := cmp.Diff(want, listFiles(t, disk)); diff != "" {
				t.Errorf("-before the cut +after it:\n%s", diff)
			}
		})
	}
	t.Run("a write that is not synced is lost", func(t *testing.T) {
		nodetest.Write(t, m, "/etc/unsynced", "text")
		cutPower(t, disk)
		if nodetest.Has(m, "/etc/unsynced") {
			t.Error("the file survived: the cut is not real, and this test proves nothing")
		}
	})
}

const diskSize = 64 << 20

func mountDisk(t *testing.T) loopdisk.Disk {
	t.Helper()
	needtest.Root(t, "mount a file system")
	disk := loopdisk.Disk{Image: filepath.Join(t.TempDir(), "disk.img"), Dir: t.TempDir()}
	if err := disk.Mount(diskSize); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(disk.Dir, 0); err != nil {
			t.Error(err)
		}
	})
	return disk
}

func cutPower(t *testing.T, disk loopdisk.Disk) {
	t.Helper()
	unmount := func() error { return unix.Unmount(disk.Dir, 0) }
	for _, step := range []func() error{disk.Cut, unmount, disk.Copy, func() error { return disk.Mount(diskSize) }} {
		if err := step(); err != nil {
			t.Fatal(err)
		}
	}
}

// listFiles lists names, modes, link targets and checksums. It leaves out locks and temporary files, which the next run
// removes, and /run, which no real machine keeps.
func listFiles(t *testing.T, disk loopdisk.Disk) string {
	t.Helper()
	out, err := machine.Output(t.Context(), nil, "sh", "-c", `cd "$0" &&
		find . \( -path ./run -o -name lock -o -name '.slipway-put-*' \) -prune -o -printf '%p %m %l\n' -type f -exec cksum {} + | sort`, disk.Dir)
	if err != nil {
		t.Fatal(err)
	}
	return out
}
