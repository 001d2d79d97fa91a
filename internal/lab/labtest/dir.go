// Package labtest gives tests folders for their labs. Machines outlive a test that is killed, and keep their names and
// addresses. So the next test removes them first.
package labtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/gofrs/flock"

	"github.com/slipway/slipway/internal/base/safefile"
)

// Dir returns a directory path for a new lab, inside a private directory of the test. Both are removed when the test
// ends. Dir first removes the labs of killed tests. Pass lab.Remove as remove: importing it here would create an import
// cycle in that package's tests.
func Dir(t testing.TB, remove func(dir string) error) string {
	t.Helper()
	all := folders{filepath.Join(os.TempDir(), "slipway-test-labs"), remove}
	held, err := all.take()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := all.release(held); err != nil {
			t.Error(err)
		}
	})
	return filepath.Join(held.Path(), "lab")
}

// folders are those of all tests on this computer. Each is locked while its test runs.
type folders struct {
	parent string
	remove func(dir string) error
}

// take removes what killed tests have left, and makes a folder.
func (f folders) take() (*flock.Flock, error) {
	if err := f.makeParent(); err != nil {
		return nil, err
	}
	turn := lockOf(f.parent) // no test may go on while another still removes an old lab
	if err := turn.Lock(); err != nil {
		return nil, err
	}
	defer turn.Close()
	entries, err := os.ReadDir(f.parent)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		old := lockOf(filepath.Join(f.parent, e.Name()))
		free, err := old.TryLock()
		if free {
			err = f.release(old)
		}
		if err != nil && (free || !errors.Is(err, os.ErrNotExist)) { // else its test has just ended
			return nil, fmt.Errorf("remove the lab that an earlier test left in %s: %w", old.Path(), err)
		}
	}
	dir, err := os.MkdirTemp(f.parent, "")
	if err != nil {
		return nil, err
	}
	held := lockOf(dir)
	return held, held.Lock()
}

// makeParent refuses a link, and a folder that another user can change: that user could make root remove anything.
func (f folders) makeParent() error {
	if err := os.MkdirAll(f.parent, 0o700); err != nil {
		return err
	}
	info, err := os.Lstat(f.parent)
	if err != nil {
		return err
	}
	if !info.IsDir() || info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("%s has the mode %s, expected a folder that is closed to other users: remove it",
			f.parent, info.Mode())
	}
	return safefile.CheckOwner(f.parent, info)
}

// release keeps the folder of a lab that cannot be removed: it may still have mounts, and the next test tries again.
func (f folders) release(held *flock.Flock) error {
	defer held.Close()
	if err := f.remove(filepath.Join(held.Path(), "lab")); err != nil {
		return err
	}
	return os.RemoveAll(held.Path())
}

func lockOf(dir string) *flock.Flock { return flock.New(dir, flock.SetFlag(os.O_RDONLY)) }

// Reserve waits until no other test on this computer has any of the names, and keeps them until t ends. Tests that run
// at the same time use it for what exists only once, such as the name or the subnet of a lab. To avoid a deadlock, all
// tests must reserve names in the same order.
func Reserve(t testing.TB, names ...string) {
	t.Helper()
	locks := folders{parent: filepath.Join(os.TempDir(), "slipway-test-locks")}
	if err := locks.makeParent(); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		lock := flock.New(filepath.Join(locks.parent, name))
		free, err := lock.TryLock()
		if err == nil && !free {
			t.Logf("waiting for %s, which another test has", name)
			err = lock.Lock()
		}
		if err != nil {
			t.Fatalf("reserve %s: %v", name, err)
		}
		t.Cleanup(func() { lock.Close() })
	}
}
