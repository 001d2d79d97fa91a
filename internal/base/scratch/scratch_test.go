package scratch

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
)

func TestOnlyWhatNobodyHoldsIsSwept(t *testing.T) {
	parent := t.TempDir()
	held, err := New(parent, ".x-")
	if err != nil {
		t.Fatal(err)
	}
	dead, err := New(parent, ".x-")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dead.Path("secret"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := dead.lock.Unlock(); err != nil { // as the kernel does for a process that was killed
		t.Fatal(err)
	}
	for _, other := range []string{".x-of-somebody", ".y-1"} {
		if err := os.Mkdir(filepath.Join(parent, other), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	next, err := New(parent, ".x-")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{held.path: true, dead.path: false, next.path: true, filepath.Join(parent, ".x-of-somebody"): true, filepath.Join(parent, ".y-1"): true} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s is there: %v, want %v", path, err == nil, want)
		}
	}
	if err := next.Remove(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(next.path); !os.IsNotExist(err) {
		t.Error(err)
	}
}

// TestOthersFoldersAreLeftAlone: in /tmp anybody may make a folder of the same prefix, with a link to another's file as its lock.
func TestOthersFoldersAreLeftAlone(t *testing.T) {
	needtest.Root(t, "open another user's lock")
	parent := t.TempDir()
	theirs := filepath.Join(parent, ".x-1")
	if err := os.Mkdir(theirs, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(theirs, lockName), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(theirs, 65534, 65534); err != nil {
		t.Fatal(err)
	}
	ours := filepath.Join(parent, ".x-2")
	if err := os.Mkdir(ours, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(filepath.Join(theirs, lockName), filepath.Join(ours, lockName)); err != nil {
		t.Fatal(err)
	}
	d, err := New(parent, ".x-")
	if err != nil {
		t.Fatal(err)
	}
	defer d.Remove()
	for _, path := range []string{theirs, ours} {
		if _, err := os.Stat(path); err != nil {
			t.Errorf("it is deleted: %v", err)
		}
	}
}
