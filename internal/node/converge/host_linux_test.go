package converge_test

import (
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
