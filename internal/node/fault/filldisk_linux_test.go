package fault

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestFill fills a small file system to the last byte, and gives all of it back.
func TestFill(t *testing.T) {
	needtest.Root(t, "mount a file system")
	m := nodetest.New(t)
	place := m.Path(layout.Etcd)
	if err := os.MkdirAll(place, 0o700); err != nil {
		t.Fatal(err)
	}
	if d, err := etcddata.Disk(m); err != nil || d.Dedicated {
		t.Fatalf("a folder is no file system of its own: %+v, %v", d, err)
	}
	if err := unix.Mount("tmpfs", place, "tmpfs", 0, "size=16m"); err != nil {
		t.Fatalf("mount a tmpfs: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(place, unix.MNT_DETACH) })
	before, err := etcddata.Disk(m)
	if err != nil || !before.Dedicated || before.Size != 16<<20 {
		t.Fatalf("%+v, %v", before, err)
	}
	said := nodetest.FakeSystemd(t)
	if err := FillDisk(t.Context(), m, node.FillRequest{For: time.Minute}); err != nil {
		t.Fatal(err)
	}
	if timer := "--on-active=60 rm -f " + m.Path(node.BallastFile) + " " + m.Path(tmpfilesPath); !strings.Contains(said(), timer) {
		t.Errorf("armed: %s", said())
	}
	if err := os.WriteFile(filepath.Join(place, "more"), make([]byte, 4096), 0o600); err == nil {
		t.Error("there is room left")
	}
	if err := FreeDisk(t.Context(), m); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(m.Path(tmpfilesPath)); !os.IsNotExist(err) {
		t.Errorf("what empties it at boot is left: %v", err)
	}
	if after, err := etcddata.Disk(m); err != nil || after.Free < before.Free-4096 {
		t.Errorf("%+v, and before %+v, %v", after, before, err)
	}
}

// TestFillOverReboot: a restart takes the timer, so the boot itself empties the disk, once, and only the boot.
func TestFillOverReboot(t *testing.T) {
	needtest.Root(t, "run systemd-tmpfiles")
	tmpfiles := needtest.Program(t, "systemd-tmpfiles", "systemd")
	nodetest.FakeSystemd(t)
	m := nodetest.New(t)
	boot := func(args ...string) {
		t.Helper()
		if out, err := exec.Command(tmpfiles, append(args, "--remove", "--root="+m.Root)...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	is := func(there bool) {
		t.Helper()
		for _, path := range []string{node.BallastFile, tmpfilesPath} {
			if _, err := os.Lstat(m.Path(path)); (err == nil) != there {
				t.Errorf("%s: %v, want it there: %v", path, err, there)
			}
		}
	}
	nodetest.Write(t, m, node.BallastFile, "heavy")
	nodetest.Write(t, m, layout.Etcd+"/member/wal", "data")
	if err := scheduleFree(t.Context(), m, time.Minute); err != nil {
		t.Fatal(err)
	}
	boot()
	is(true)
	boot("--boot", "--create")
	is(false)
	if got := nodetest.Read(t, m, layout.Etcd+"/member/wal"); got != "data" {
		t.Errorf("etcd has %q", got)
	}
}
