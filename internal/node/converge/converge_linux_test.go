package converge_test

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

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

func TestAChangedBlobIsRefused(t *testing.T) {
	m := nodetest.New(t)
	r := nodetest.StoreBinary(t, m, "/usr/bin/tool", "tool")
	r.Binary.SHA256 = strings.Repeat("0", 64)
	err := converge.Converge(context.Background(), m, nodetest.State(r))
	if err == nil || !strings.Contains(err.Error(), "expected "+r.Binary.SHA256) {
		t.Fatal(err)
	}
	if list, err := os.ReadDir(m.Path("/usr/bin")); len(list) > 0 || err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("left: %v %v", list, err)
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
