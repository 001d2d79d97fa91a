// Package nodetest provides fake machines for tests. Each is a temporary directory.
package nodetest

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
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

// StartPod starts a process that looks to the machine like program running in a pod. Calling end kills it, as does the
// end of the test.
func StartPod(t *testing.T, m machine.Machine, program string) (end func()) {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	cmd.Args[0] = "/usr/local/bin/" + program
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // killed is no error here
		close(ended)
	}()
	pid := strconv.Itoa(cmd.Process.Pid)
	Write(t, m, "/sys/fs/cgroup/kubepods/"+program+"/cgroup.procs", pid+"\n")
	if err := os.MkdirAll(m.Path("/proc"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/proc/"+pid, m.Path("/proc", pid)); err != nil {
		t.Fatal(err)
	}
	// Start returns before the kernel shows the new program's name.
	for name := "/proc/" + pid + "/cmdline"; !strings.HasPrefix(m.FirstLine(name), cmd.Args[0]); {
		time.Sleep(time.Millisecond)
	}
	end = func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
	}
	t.Cleanup(end)
	return end
}

// FakeProgram puts a shell script first in PATH under that name, until the test ends.
func FakeProgram(t *testing.T, name, script string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

// FakeSystemd puts fake systemd-run and systemctl programs first in PATH. The returned function gives their command
// lines so far.
func FakeSystemd(t *testing.T) (said func() string) {
	log := filepath.Join(t.TempDir(), "said")
	for _, name := range []string{"systemd-run", "systemctl"} {
		FakeProgram(t, name, `echo "$0 $*" >>`+log)
	}
	return func() string { b, _ := os.ReadFile(log); return string(b) }
}

// State returns a complete state with the resources rs, for the node cp-1 of the cluster "one".
func State(rs ...node.Resource) node.State {
	return node.State{Version: node.StateVersion, Cluster: "one", Node: "cp-1", Resources: rs}
}

// File returns a file resource with mode 0644 that belongs to the current user.
func File(path, content string) node.Resource {
	return node.Resource{
		File: &node.File{Path: path, Mode: 0o644, User: os.Getuid(), Group: os.Getgid(), Content: []byte(content)},
	}
}

// Dir returns a directory resource with mode 0750 that belongs to the current user.
func Dir(path string) node.Resource {
	return node.Resource{Dir: &node.Dir{Path: path, Mode: 0o750, User: os.Getuid(), Group: os.Getgid()}}
}

// Sysctl returns a resource for a kernel parameter.
func Sysctl(key, value string) node.Resource {
	return node.Resource{Sysctl: &node.Sysctl{Key: key, Value: value}}
}

// StoreBinary puts content into the machine's blob store, compressed as in a bundle, and returns the resource that installs it
// at path.
func StoreBinary(t *testing.T, m machine.Machine, path, content string) node.Resource {
	t.Helper()
	enc, err := zstd.NewWriter(nil)
	if err != nil {
		t.Fatal(err)
	}
	packed := enc.EncodeAll([]byte(content), nil)
	name, err := blob.EntryName(node.Hash(packed))
	if err != nil {
		t.Fatal(err)
	}
	var buf bytes.Buffer
	w := tar.NewWriter(&buf)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: name, Size: int64(len(packed)), Mode: 0o644})); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(packed); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Close(), m.Blobs().Receive(&buf)); err != nil {
		t.Fatal(err)
	}
	sum := sha256.Sum256([]byte(content))
	return node.Resource{Binary: &node.Binary{Path: path, Mode: 0o755, SHA256: hex.EncodeToString(sum[:]), Size: int64(len(content)),
		Blob: node.Blob{Digest: node.Hash(packed), Size: int64(len(packed))}}}
}
