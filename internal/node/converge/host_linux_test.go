package converge_test

import (
	"errors"
	"os"
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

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
