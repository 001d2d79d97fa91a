package clean

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestCleanLeavesTheMachineAsItWas(t *testing.T) {
	nodetest.UnshareNetwork(t)
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/theirs", "theirs")
	nodetest.Write(t, m, "/etc/fstab", "/dev/sda1 / ext4 defaults 0 1\n/dev/sda2 none swap sw 0 0\n")
	nodetest.Write(t, m, "/proc/sys/net/ipv4/ip_forward", "0\n")
	nodetest.Write(t, m, "/proc/sys/vm/overcommit_memory", "0\n")
	for _, d := range []string{"/var/lib/containerd", "/run/lock", "/sys"} {
		if err := os.MkdirAll(m.Path(d), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	nodetest.Write(t, m, "/usr/local/lib/slipway-agent/theirs", "theirs")
	before := nodetest.Tree(t, m)
	for _, agent := range []string{"/etc/slipway-agent/slipway-0123", "/usr/local/lib/slipway-agent/.push.x"} {
		nodetest.Write(t, m, agent, "installed here because /var is noexec")
	}
	s := nodetest.State(nodetest.Dir("/etc/kubernetes"), nodetest.File("/etc/kubernetes/admin.conf", "x"), nodetest.Dir("/var/lib/etcd"), nodetest.File("/etc/theirs", "ours"),
		nodetest.Sysctl("net.ipv4.ip_forward", "1"), node.Resource{Swap: &node.Swap{}}, nodetest.StoreBinary(t, m, "/opt/cni/bin/bridge", "bridge"))
	convergetest.Converge(t, m, s)
	if got := nodetest.Read(t, m, "/etc/fstab"); !strings.Contains(got, "\n#slipway# /dev/sda2") {
		t.Errorf("fstab: %q", got)
	}
	// What a running cluster does by itself.
	nodetest.Write(t, m, "/var/lib/containerd/x/y", "layer")
	nodetest.Write(t, m, "/var/lib/kubelet/pods/z", "pod")
	nodetest.Write(t, m, "/etc/kubernetes/kubelet.conf", "made by the kubelet")
	nodetest.Write(t, m, "/var/lib/etcd/member/wal", "data")
	nodetest.Write(t, m, "/proc/sys/vm/overcommit_memory", "1\n")

	for _, owner := range []node.Owner{{}, {Node: "cp-1"}, {Cluster: "one"}, {Cluster: "another", Node: "cp-1"}} {
		if err := Clean(context.Background(), m, node.CleanRequest{Owner: owner}); !errors.Is(err, node.ErrForeign) {
			t.Errorf("%+v: %v", owner, err)
		}
	}
	for range 2 { // a second time finds nothing to do
		if err := Clean(context.Background(), m, node.CleanRequest{Owner: node.Owner{Cluster: "one", Node: "cp-1"}, Purge: true}); err != nil {
			t.Fatal(err)
		}
	}
	if d := cmp.Diff(before, nodetest.Tree(t, m)); d != "" {
		t.Error(d)
	}
	if got := nodetest.Read(t, m, "/etc/theirs") + nodetest.Read(t, m, "/proc/sys/net/ipv4/ip_forward") + nodetest.Read(t, m, "/proc/sys/vm/overcommit_memory"); got != "theirs0\n0\n" {
		t.Errorf("not put back: %q", got)
	}
	if got := nodetest.Read(t, m, "/etc/fstab"); !strings.HasSuffix(got, "\n/dev/sda2 none swap sw 0 0\n") {
		t.Errorf("fstab: %q", got)
	}
}

// TestCleanRefusesAnotherNode: a kubelet writes into its Node itself which address it has, and may name another machine's.
func TestCleanRefusesAnotherNode(t *testing.T) {
	m := nodetest.New(t)
	s := nodetest.State(nodetest.File("/etc/kubernetes/admin.conf", "x"))
	s.Node = "cp-1"
	convergetest.Converge(t, m, s)
	if err := Clean(t.Context(), m, node.CleanRequest{Owner: node.Owner{Cluster: s.Cluster, Node: "w-9"}}); err == nil || !strings.Contains(err.Error(), "this machine is node cp-1") {
		t.Error(err)
	}
	if got := nodetest.Read(t, m, "/etc/kubernetes/admin.conf"); got != "x" {
		t.Errorf("%q", got)
	}
}

func TestCleanMovesEtcdsDataAside(t *testing.T) {
	nodetest.UnshareNetwork(t)
	m := nodetest.New(t)
	convergetest.Converge(t, m, nodetest.State(nodetest.Dir("/var/lib/etcd")))
	nodetest.Write(t, m, "/var/lib/etcd/member/wal", "data")
	if err := os.Chown(m.Path("/var/lib/etcd/member/wal"), 379, 379); err != nil {
		t.Fatal(err)
	}
	if err := Clean(context.Background(), m, node.CleanRequest{Owner: nodetest.State().Owner()}); err != nil {
		t.Fatal(err)
	}
	if got := nodetest.Tree(t, m); !strings.Contains(got, "/etcd/member/wal ") || strings.Contains(got, "./var/lib/etcd") {
		t.Errorf("%s", got)
	}
	found, err := filepath.Glob(m.Path(layout.Removed, "*/etcd/member/wal"))
	if err != nil || len(found) != 1 {
		t.Fatalf("the data: %v, %v", found, err)
	}
	info, err := os.Stat(found[0])
	if err != nil {
		t.Fatal(err)
	}
	if user, _ := files.Owner(info); user != 0 {
		t.Errorf("it belongs to %d still, whose name is gone", user)
	}
}

func TestCleanLeavesAMachineThatIsInNoCluster(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/var/lib/kubelet/config.yaml", "another tool's")
	nodetest.Write(t, m, layout.Home+"/bin/slipway", "pushed")
	if err := Clean(context.Background(), m, node.CleanRequest{}); err != nil {
		t.Fatal(err)
	}
	if !nodetest.Has(m, "/var/lib/kubelet/config.yaml") || nodetest.Has(m, layout.Home) {
		t.Error(nodetest.Tree(t, m))
	}
}
