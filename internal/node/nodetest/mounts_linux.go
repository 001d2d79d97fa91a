package nodetest

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node/machine"
)

const ownMounts = "SLIPWAY_TEST_OWN_MOUNTS"

// RanWithOwnMounts runs the top-level test t again, in a process with a private mount namespace, and returns true: the
// caller must then return. In that process it returns false.
func RanWithOwnMounts(t *testing.T) bool {
	t.Helper()
	if os.Getenv(ownMounts) != "" {
		return false
	}
	needtest.Root(t, "make a mount namespace")
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), ownMounts+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNS} // Go makes all its mounts private
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return true
}

// NewWithMounts is [New] for a machine on which the test mounts something. Call [RanWithOwnMounts] first.
func NewWithMounts(t *testing.T) machine.Machine {
	t.Helper()
	if os.Getenv(ownMounts) == "" {
		t.Fatal("the test has no mount namespace of its own")
	}
	m := New(t)
	Mount(t, m, "", "/")
	t.Cleanup(func() { Unmount(t, m, "/") })
	return m
}

// Mount binds the directory source at target, and makes both if they are missing. For source "" it mounts an empty
// disk.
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
