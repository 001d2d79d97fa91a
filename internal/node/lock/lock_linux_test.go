package lock

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestLockNamesItsHolder(t *testing.T) {
	m := nodetest.New(t)
	var waiting []string
	m.Sink = event.SinkFunc(func(e event.Event) { waiting = append(waiting, e.Message) })
	release, err := acquire(context.Background(), m, 0)
	if err != nil {
		t.Fatal(err)
	}
	pid := fmt.Sprintf("(pid %d)", os.Getpid())
	if _, err := acquire(context.Background(), m, 0); err == nil || !strings.Contains(err.Error(), pid) {
		t.Errorf("%v", err)
	}
	time.AfterFunc(150*time.Millisecond, release)
	again, err := acquire(context.Background(), m, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if len(waiting) != 1 || !strings.Contains(waiting[0], pid) {
		t.Errorf("events: %v", waiting)
	}
	again()
	if nodetest.Has(m, "/run/slipway") {
		t.Error("the lock's folder is left")
	}
}

// TestLockIsOutOfOthersReach: a user of the machine can hold whatever lies in /run/lock, and put links there. Neither keeps root from
// changing the machine, and root writes through no link.
func TestLockIsOutOfOthersReach(t *testing.T) {
	m := nodetest.New(t)
	precious := m.Path("/etc/precious")
	nodetest.Write(t, m, "/etc/precious", "root's own\n")
	for _, name := range []string{"slipway.lock", "slipway"} {
		link := m.Path("/run/lock", name)
		if err := os.MkdirAll(filepath.Dir(link), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(precious, link); err != nil {
			t.Fatal(err)
		}
	}
	held, err := os.Open(precious) // reading is enough to lock it, for ever
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if err := unix.Flock(int(held.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	release, err := acquire(context.Background(), m, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if info, err := os.Stat(m.Path("/run/slipway")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the lock's folder: %v, %v", info.Mode(), err)
	}
	if text, err := os.ReadFile(precious); err != nil || string(text) != "root's own\n" {
		t.Errorf("written through a link: %q, %v", text, err)
	}
}

// TestLockRefusesAnOpenFolder: whoever could write into the folder may hold what is in it.
func TestLockRefusesAnOpenFolder(t *testing.T) {
	for name, spoil := range map[string]func(dir string) error{
		"open":   func(dir string) error { return os.Chmod(dir, 0o777) },
		"a file": func(dir string) error { return os.WriteFile(dir, nil, 0o600) },
		"a link": func(dir string) error { return os.Symlink(t.TempDir(), dir) },
		"a link in it": func(dir string) error {
			return os.Symlink(filepath.Join(t.TempDir(), "new"), filepath.Join(dir, "lock"))
		},
	} {
		m := nodetest.New(t)
		dir := m.Path("/run/slipway")
		if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
			t.Fatal(err)
		}
		if name == "open" || name == "a link in it" {
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := spoil(dir); err != nil {
			t.Fatal(err)
		}
		if release, err := acquire(context.Background(), m, 0); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("%s: %v", name, err)
			if err == nil {
				release()
			}
		}
	}
}

// TestLockHasOneHolder while others come and go, each of whom removes the folder.
func TestLockHasOneHolder(t *testing.T) {
	m := nodetest.New(t)
	m.Sink = nil
	var holders atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 10 {
				release, err := acquire(context.Background(), m, time.Minute)
				if err != nil {
					t.Error(err)
					return
				}
				if n := holders.Add(1); n != 1 {
					t.Errorf("%d hold the machine", n)
				}
				holders.Add(-1)
				release()
			}
		})
	}
	all.Wait()
	if nodetest.Has(m, "/run/slipway") {
		t.Error("the lock's folder is left")
	}
}
