// Package nodetest provides fake machines for tests. Each is a temporary directory.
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

// UnshareNetwork moves the test's goroutine into a new network namespace, so that it can change the network safely. It
// needs root.
func UnshareNetwork(t *testing.T) {
	t.Helper()
	needtest.Root(t, "make a network namespace")
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and the namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}

// Tree returns a sorted listing of all files on the machine except /proc, with their modes and link targets.
func Tree(t *testing.T, m machine.Machine) string {
	t.Helper()
	out, err := machine.Output(context.Background(), nil, "sh", "-c",
		`cd "$0" && find . -mindepth 1 -not -path './proc*' -printf '%p %m %l\n' | sort`, m.Root)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// CheckOwner fails the test unless the file at path belongs to the user ID want.
func CheckOwner(t *testing.T, m machine.Machine, path string, want int) {
	t.Helper()
	var is unix.Stat_t
	if err := unix.Lstat(m.Path(path), &is); err != nil {
		t.Fatal(err)
	}
	if int(is.Uid) != want {
		t.Errorf("%s belongs to %d, want %d", path, is.Uid, want)
	}
}

// New returns an empty machine in a temporary directory.
func New(t *testing.T) machine.Machine {
	t.Helper()
	return machine.Machine{Root: t.TempDir()}
}

// Write creates a file on the machine, with its parent directories.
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

// Read returns the content of a file on the machine. It fails the test on an error.
func Read(t *testing.T, m machine.Machine, path string) string {
	t.Helper()
	b, err := os.ReadFile(m.Path(path))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Has reports whether anything is at path on the machine.
func Has(m machine.Machine, path string) bool {
	_, err := os.Lstat(m.Path(path))
	return err == nil
}
