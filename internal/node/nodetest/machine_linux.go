// Package nodetest makes machines of directories, for tests.
package nodetest

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node/machine"
)

// OwnNetwork gives the test a network namespace of its own, for what it does to the network is real.
func OwnNetwork(t *testing.T) {
	t.Helper()
	needtest.Root(t, "make a network namespace")
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and the namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}

// Tree lists all that is on the machine but /proc, with modes and where links lead.
func Tree(t *testing.T, m machine.Machine) string {
	t.Helper()
	out, err := machine.Output(context.Background(), nil, "sh", "-c", `cd "$0" && find . -mindepth 1 -not -path './proc*' -printf '%p %m %l\n' | sort`, m.Root)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// BelongsTo checks whose the file is.
func BelongsTo(t *testing.T, m machine.Machine, path string, want int) {
	t.Helper()
	var is unix.Stat_t
	if err := unix.Lstat(m.Path(path), &is); err != nil {
		t.Fatal(err)
	}
	if int(is.Uid) != want {
		t.Errorf("%s belongs to %d, want %d", path, is.Uid, want)
	}
}

// New is an empty machine in a directory.
func New(t *testing.T) machine.Machine {
	t.Helper()
	return machine.Machine{Root: t.TempDir()}
}

// Write makes a file of the machine, with its parents.
func Write(t *testing.T, m machine.Machine, path, content string) {
	t.Helper()
	path = m.Path(path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

// Read is what a file of the machine holds.
func Read(t *testing.T, m machine.Machine, path string) string {
	t.Helper()
	b, err := os.ReadFile(m.Path(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Has reports whether something is at path.
func Has(m machine.Machine, path string) bool {
	_, err := os.Lstat(m.Path(path))
	return err == nil
}
