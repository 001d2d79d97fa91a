// Package nodetest makes machines of directories, for tests.
package nodetest

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/machine"
)

// OwnNetwork gives the test a network namespace of its own, for what it does to the network is real.
func OwnNetwork(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root, for a network namespace")
	}
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and the namespace with it
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
}

// NewWithMounts is [New] in a mount namespace of its own. Only the test's goroutine sees its files and mounts.
func NewWithMounts(t *testing.T) machine.Machine {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root, for a mount namespace")
	}
	runtime.LockOSThread() // as in OwnNetwork
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		t.Fatal(err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		t.Fatal(err)
	}
	m := New(t)
	Mount(t, m, "", "/")
	t.Cleanup(func() { Unmount(t, m, "/") })
	return m
}

// Mount binds the directory source at target, and makes both if they are missing. For source "" it mounts an empty disk.
func Mount(t *testing.T, m machine.Machine, source, target string) {
	t.Helper()
	flags := uintptr(unix.MS_BIND)
	if source == "" {
		flags = 0
	}
	err := errors.Join(os.MkdirAll(m.Path(source), 0o755), os.MkdirAll(m.Path(target), 0o755))
	if err == nil {
		err = unix.Mount(m.Path(source), m.Path(target), "tmpfs", flags, "")
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Unmount detaches what is mounted at and below target.
func Unmount(t *testing.T, m machine.Machine, target string) {
	t.Helper()
	if err := unix.Unmount(m.Path(target), unix.MNT_DETACH); err != nil {
		t.Fatal(err)
	}
}

// Link makes path a symbolic link to target, with the directories that both need.
func Link(t *testing.T, m machine.Machine, target, path string) {
	t.Helper()
	err := errors.Join(os.MkdirAll(m.Path(target), 0o755), os.MkdirAll(filepath.Dir(m.Path(path)), 0o755))
	if err == nil {
		err = os.Symlink(m.Path(target), m.Path(path))
	}
	if err != nil {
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
