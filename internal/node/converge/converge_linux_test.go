package converge_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/klauspost/compress/zstd"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// sysctlConf keeps kernel parameters over reboots.
const sysctlConf = "/etc/sysctl.d/99-zz-slipway.conf"

func TestConvergeMakesInOrderAndOnlyOnce(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/sys/net/ipv4/ip_forward", "0\n")
	s := nodetest.State(nodetest.Dir("/etc/a"), nodetest.File("/etc/a/b", "text\n"), nodetest.File("/opt/x/y/z", "deep"), nodetest.Sysctl("net.ipv4.ip_forward", "1"), nodetest.StoreBinary(t, m, "/usr/bin/tool", "#!/bin/sh\n"))
	want := []string{"changed dir /etc/a create", "changed file /etc/a/b create", "changed file /opt/x/y/z create",
		"changed sysctl net.ipv4.ip_forward update", "changed binary /usr/bin/tool create"}
	if d := cmp.Diff(want, convergetest.Converge(t, m, s)); d != "" {
		t.Error(d)
	}
	if got := convergetest.Converge(t, m, s); len(got) > 0 {
		t.Errorf("a second converge: %v", got)
	}
	if got := nodetest.Read(t, m, "/proc/sys/net/ipv4/ip_forward"); got != "1\n" {
		t.Errorf("sysctl: %q", got)
	}
	if got := nodetest.Read(t, m, sysctlConf); got != "# Written by slipway, and read on boot.\nnet.ipv4.ip_forward = 1\n" {
		t.Errorf("sysctl file: %q", got)
	}
	if missing, err := m.Blobs().Missing([]string{s.Resources[4].Binary.Blob.Digest}); err != nil || len(missing) != 1 {
		t.Errorf("the blob should be gone: %v %v", missing, err)
	}
}

// The kubelet writes a file of its machine's State when it starts, and the file is empty meanwhile.
func TestAFileThatIsBeingWrittenAgainIsNoDifference(t *testing.T) {
	m := nodetest.New(t)
	s := nodetest.State(nodetest.File("/etc/a", "text\n"), nodetest.File("/etc/b", "text\n"))
	var written sync.WaitGroup
	m.Sink = event.SinkFunc(func(e event.Event) {
		if e.Subject != "file /etc/b" {
			return
		}
		nodetest.Write(t, m, "/etc/a", "")
		written.Go(func() {
			time.Sleep(200 * time.Millisecond)
			nodetest.Write(t, m, "/etc/a", "text\n")
		})
	})
	if err := converge.Converge(t.Context(), m, s); err != nil {
		t.Error(err)
	}
	written.Wait()
}

func TestDiffShowsDriftAndConvergeMendsIt(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/proc/sys/vm/overcommit_memory", "0\n")
	tool := nodetest.StoreBinary(t, m, "/usr/bin/tool", "tool")
	s := nodetest.State(nodetest.Dir("/etc/a"), nodetest.File("/etc/a/b", "text\n"), nodetest.Sysctl("vm.overcommit_memory", "1"), tool)
	convergetest.Converge(t, m, s)
	nodetest.Write(t, m, "/etc/a/b", "other\n")
	nodetest.Write(t, m, "/proc/sys/vm/overcommit_memory", "2\n")
	nodetest.Write(t, m, "/usr/bin/tool", "loot")
	if err := os.Chmod(m.Path("/etc/a"), 0o777); err != nil {
		t.Fatal(err)
	}
	want := []string{"update dir /etc/a", "update file /etc/a/b", "update sysctl vm.overcommit_memory", "update binary /usr/bin/tool"}
	if d := cmp.Diff(want, convergetest.Diff(t, m, s)); d != "" {
		t.Error(d)
	}
	if err := converge.Converge(context.Background(), m, s); err == nil || !strings.Contains(err.Error(), "has not been sent") {
		t.Errorf("without the blob: %v", err)
	}
	nodetest.StoreBinary(t, m, "/usr/bin/tool", "tool")
	convergetest.Converge(t, m, s)
}

func TestWhatIsNoLongerWantedGoesAndWhatWasThereComesBack(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/theirs", "theirs")
	nodetest.Write(t, m, "/etc/kept/mine", "somebody's")
	nodetest.Write(t, m, "/proc/sys/a/b", "7\n")
	if err := os.Symlink("elsewhere", m.Path("/etc/link")); err != nil {
		t.Fatal(err)
	}
	s := nodetest.State(nodetest.Dir("/etc/full"), nodetest.Dir("/etc/void"), nodetest.File("/etc/theirs", "ours"), nodetest.File("/etc/link", "ours"), nodetest.File("/etc/kept/ours", "ours"), nodetest.Sysctl("a.b", "8"))
	convergetest.Converge(t, m, s)
	nodetest.Write(t, m, "/etc/full/data", "precious")

	want := []string{"delete sysctl a.b: no longer wanted", "delete file /etc/kept/ours: no longer wanted", "delete file /etc/link: no longer wanted",
		"delete file /etc/theirs: no longer wanted", "delete dir /etc/void: no longer wanted"}
	if d := cmp.Diff(want, convergetest.Diff(t, m, nodetest.State())); d != "" {
		t.Error(d)
	}
	convergetest.Converge(t, m, nodetest.State())
	if got := nodetest.Read(t, m, "/etc/theirs") + nodetest.Read(t, m, "/etc/kept/mine") + nodetest.Read(t, m, "/etc/full/data") + nodetest.Read(t, m, "/proc/sys/a/b"); got != "theirssomebody'sprecious7\n" {
		t.Errorf("left: %q", got)
	}
	if target, err := os.Readlink(m.Path("/etc/link")); target != "elsewhere" {
		t.Errorf("link: %q %v", target, err)
	}
	for _, path := range []string{"/etc/kept/ours", "/etc/void", sysctlConf} {
		if nodetest.Has(m, path) {
			t.Errorf("%s is still there", path)
		}
	}
}

func TestAReleaseThatWasInterruptedDoesNotTakeTheOriginal(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/theirs", "theirs")
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/theirs", "ours")))
	before := nodetest.Read(t, m, layout.Home+"/inventory.json")
	convergetest.Converge(t, m, nodetest.State())
	nodetest.Write(t, m, layout.Home+"/inventory.json", before) // as if killed before it was written
	convergetest.Converge(t, m, nodetest.State())
	if got := nodetest.Read(t, m, "/etc/theirs"); got != "theirs" {
		t.Errorf("%q", got)
	}
}

func TestAMachineOfAnotherClusterIsRefused(t *testing.T) {
	m := nodetest.New(t)
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/a", "a")))
	other := nodetest.State(nodetest.File("/etc/a", "b"))
	other.Cluster = "two"
	err := converge.Converge(context.Background(), m, other)
	if !errors.Is(err, node.ErrForeign) || !strings.Contains(err.Error(), "id one") || !strings.Contains(err.Error(), "id two") {
		t.Errorf("%v", err)
	}
	if got := nodetest.Read(t, m, "/etc/a"); got != "a" {
		t.Errorf("it was touched: %q", got)
	}
	if _, err := converge.Diff(context.Background(), m, other); !errors.Is(err, node.ErrForeign) {
		t.Errorf("diff: %v", err)
	}
}

func TestABlobOfAnotherProgramIsRefused(t *testing.T) {
	m := nodetest.New(t)
	r := nodetest.StoreBinary(t, m, "/usr/bin/tool", "tool")
	r.Binary.Size++
	err := converge.Converge(context.Background(), m, nodetest.State(r))
	if err == nil || !strings.Contains(err.Error(), "of 4 bytes, expected 5") {
		t.Fatal(err)
	}
	if list, err := os.ReadDir(m.Path("/usr/bin")); len(list) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("left: %v %v", list, err)
	}
}

// A blob is hashed when it arrives. This damage comes later, and keeps the program's size.
func TestADamagedBlobIsNotInstalled(t *testing.T) {
	m := nodetest.New(t)
	r := nodetest.StoreBinary(t, m, "/usr/bin/tool", "tool")
	path := filepath.Join(m.Blobs().Dir, strings.Replace(r.Binary.Blob.Digest, ":", "/", 1))
	packed, err := os.ReadFile(path)
	if err := errors.Join(err, os.WriteFile(path, bytes.Replace(packed, []byte("tool"), []byte("fool"), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := converge.Converge(t.Context(), m, nodetest.State(r)); !errors.Is(err, zstd.ErrCRCMismatch) {
		t.Errorf("got %v, want a wrong checksum", err)
	}
	if _, err := os.Stat(m.Path("/usr/bin/tool")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the program is installed: %v", err)
	}
}

func TestAnOptionalSysctlThatIsAbsentIsLeft(t *testing.T) {
	m := nodetest.New(t)
	r := nodetest.Sysctl("net.none", "1")
	if err := converge.Converge(context.Background(), m, nodetest.State(r)); !errors.Is(err, kernel.ErrNoParameter) {
		t.Errorf("%v", err)
	}
	r.Sysctl.Optional = true
	if got := convergetest.Converge(t, m, nodetest.State(r)); len(got) > 0 {
		t.Errorf("%v", got)
	}
}

func TestHostResources(t *testing.T) {
	const limit = "/proc/sys/fs/limit"
	m := nodetest.New(t)
	nodetest.Write(t, m, limit, "1\n")
	nodetest.Write(t, m, "/etc/same", "same")
	nodetest.Write(t, m, "/etc/other", "before")
	own := nodetest.State(nodetest.Sysctl("fs.limit", "2"), nodetest.File("/etc/own", "own"))
	host := []node.Resource{nodetest.File("/etc/same", "same"), nodetest.File("/etc/other", "after"), nodetest.Sysctl("fs.limit", "3")}
	host[0].File.Host, host[1].File.Host, host[2].Sysctl.Host = true, true, true
	declared, err := own.WithHost(host)
	if err != nil {
		t.Fatal(err)
	}
	convergetest.Converge(t, m, declared)
	machine := func() string {
		return nodetest.Read(t, m, "/etc/same") + nodetest.Read(t, m, "/etc/other") + nodetest.Read(t, m, limit)
	}

	stored := own
	stored.KeepsHost = true
	for range 2 {
		if changes := convergetest.Diff(t, m, stored); len(changes) > 0 {
			t.Errorf("a stored declaration changes %v", changes)
		}
		nodetest.Write(t, m, "/etc/other", "drift")
		if convergetest.Converge(t, m, stored); machine() != "sameafter3\n" {
			t.Errorf("after a stored declaration: %q", machine())
		}
	}
	// The end of a host setting is marked as such, also after a trial that was cut off, and without the last state.
	trial := own
	trial.Partial = true
	convergetest.Converge(t, m, trial)
	nodetest.Write(t, m, limit, "3\n")
	nodetest.Write(t, m, node.LastStateFile, "{")
	nodetest.Write(t, m, "/etc/own", "drift")
	changes, err := converge.Diff(t.Context(), m, own)
	var marked []node.ResourceID
	for _, c := range changes {
		if c.Host {
			marked = append(marked, c.ID)
		}
	}
	if want := []node.ResourceID{host[1].ID(), host[0].ID(), host[2].ID()}; err != nil || !slices.Equal(marked, want) {
		t.Errorf("the changes of host settings are %v, %v; want %v", marked, err, want)
	}
	if convergetest.Converge(t, m, own); machine() != "samebefore2\n" {
		t.Errorf("without the host block: %q", machine())
	}
	for _, path := range []string{"/etc/own", "/etc/own/below", "/etc"} {
		if _, err := own.WithHost([]node.Resource{nodetest.File(path, "")}); err == nil {
			t.Errorf("%s is accepted", path)
		}
	}
}

func TestSysctlThatCannotBeSetBack(t *testing.T) {
	const once = "/proc/sys/kernel/once"
	m := nodetest.New(t)
	nodetest.Write(t, m, once, "0\n")
	convergetest.Converge(t, m, nodetest.State(nodetest.Sysctl("kernel.once", "1")))
	// Not even root can write /proc/version.
	if err := errors.Join(os.Remove(m.Path(once)), os.Symlink("/proc/version", m.Path(once))); err != nil {
		t.Fatal(err)
	}
	convergetest.Converge(t, m, nodetest.State())
	if nodetest.Has(m, "/etc/sysctl.d/99-zz-slipway.conf") {
		t.Error("a reboot would set it again")
	}
}

func TestHugePagesRestartKubelet(t *testing.T) {
	own := nodetest.State(node.Resource{Unit: &node.Unit{
		Name: node.KubeletUnitID.Name(), Checkpoints: map[string]string{node.MemoryManagerState: "static"},
	}})
	s := own
	for range 2 { // a revert adds them to a state that has them
		var err error
		if s, err = s.WithHost([]node.Resource{nodetest.Sysctl("vm.nr_hugepages", "8")}); err != nil {
			t.Fatal(err)
		}
		unit := s.Resources[1].Unit
		if err := s.Validate(); err != nil || len(unit.RestartOn) != 1 || unit.Checkpoints[node.MemoryManagerState] != "static 8" {
			t.Errorf("%+v: %v", unit, err)
		}
	}
	if unit := own.Resources[0].Unit; unit.RestartOn != nil || unit.Checkpoints[node.MemoryManagerState] != "static" {
		t.Errorf("the original has changed: %+v", unit)
	}
}

// TestSettleLeavesTheRest: a machine that spared nothing is not touched, and one that was never whole is no error.
func TestSettleLeavesTheRest(t *testing.T) {
	m := nodetest.New(t)
	if err := converge.DeleteSparedImages(context.Background(), m); err != nil {
		t.Fatal(err)
	}
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/one", "1"), nodetest.File("/etc/two", "2")))
	part := nodetest.State(nodetest.File("/etc/one", "3"))
	part.Partial = true
	convergetest.Converge(t, m, part)
	if err := converge.DeleteSparedImages(context.Background(), m); err != nil {
		t.Fatal(err)
	}
	if nodetest.Read(t, m, "/etc/one") != "3" || !nodetest.Has(m, "/etc/two") {
		t.Error("settling changed files")
	}
	if err := converge.Revert(context.Background(), m); err != nil || nodetest.Read(t, m, "/etc/one") != "1" {
		t.Errorf("what it was as a whole is forgotten: %v", err)
	}
}
