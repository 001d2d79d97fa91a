package etcddata

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/host/hosttest"
	"github.com/slipway/slipway/internal/node/machine"
)

// TestSyncTime: it is measured where etcd's data will be, and nothing is left of it.
func TestSyncTime(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "var/lib"), 0o755); err != nil {
		t.Fatal(err)
	}
	took, err := MeasureFsync(machine.Machine{Root: root}, "")
	if err != nil || took <= 0 {
		t.Fatalf("%v, %v", took, err)
	}
	left, err := os.ReadDir(filepath.Join(root, "var/lib"))
	if err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

// TestSyncTimeHasAnEnd: a good disk is asked often enough, a slow one for a second, and a very slow one a few times all the same.
func TestSyncTimeHasAnEnd(t *testing.T) {
	for each, want := range map[time.Duration]int{time.Millisecond: syncMost, 100 * time.Millisecond: 10, time.Minute: syncLeast} {
		var clock time.Time
		took, err := sample(func() time.Time { return clock }, func() error { clock = clock.Add(each); return nil })
		if err != nil || len(took) != want || took[0] != each {
			t.Errorf("with %s for each write: %d writes, want %d; %v", each, len(took), want, err)
		}
	}
}

// TestAsOwner: a link that the data's owner has made leads no further than that user may go, and afterwards root is root again.
func TestAsOwner(t *testing.T) {
	needtest.Root(t, "become another user")
	m := machine.Machine{Root: hosttest.PublicDir(t)}
	secret, link := filepath.Join(m.Root, "secret"), m.Path(layout.EtcdMember, "log")
	if err := errors.Join(os.WriteFile(secret, []byte("x"), 0o600), os.MkdirAll(filepath.Dir(link), 0o755), os.Symlink(secret, link), os.Chown(filepath.Dir(link), etcdUser, etcdGroup)); err != nil {
		t.Fatal(err)
	}
	err := asOwner(m, func() error {
		inner := asUser(0, 0, func() error { return os.Chmod(secret, 0o400) })
		if inner != nil {
			t.Errorf("root within: %v", inner)
		}
		return os.WriteFile(link, nil, 0o600)
	})
	if !errors.Is(err, fs.ErrPermission) {
		t.Errorf("the file behind the link was written to: %v", err)
	}
	if err := os.WriteFile(link, []byte("y"), 0o600); err != nil || os.Geteuid() != 0 || os.Getegid() != 0 {
		t.Errorf("afterwards: %d:%d, %v", os.Geteuid(), os.Getegid(), err)
	}
}
