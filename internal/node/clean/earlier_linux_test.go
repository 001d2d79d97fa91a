package clean

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/migrate/migratetest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/node/resource"
)

const fixtures = "../../migrate/testdata/inventory-"

func TestCleanUndoesWhatEarlierCommitsHaveDone(t *testing.T) {
	for _, commit := range []string{"a5a858c1", "276d713e", "d679b15b"} {
		t.Run(commit, func(t *testing.T) {
			nodetest.UnshareNetwork(t)
			m := nodetest.New(t)
			migratetest.Unpack(t, fixtures+commit+".txtar", m.Root)
			nodetest.Write(t, m, "/var/lib/kubelet/pods/x", "made by the kubelet")
			if err := Clean(t.Context(), m, node.CleanRequest{Owner: node.Owner{Cluster: "one", ClusterName: "prod", Node: "cp-1"}}); err != nil {
				t.Fatal(err)
			}
			for path, want := range map[string]string{"/etc/theirs": "theirs\n", "/opt/cni/theirs": "theirs\n", "/proc/sys/net/ipv4/ip_forward": "0\n"} {
				if got := nodetest.Read(t, m, path); got != want {
					t.Errorf("%s has %q, want %q", path, got, want)
				}
			}
			for _, path := range []string{"/etc/kubernetes", "/etc/sysctl.d", "/usr", "/var/lib/kubelet", layout.Home} {
				if nodetest.Has(m, path) {
					t.Errorf("%s is left", path)
				}
			}
		})
	}
}

func TestCleanKnowsMarksThatNameNoNode(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	migratetest.Unpack(t, fixtures+"d679b15b-data-directory.txtar", m.Root)
	nodetest.Write(t, m, "/data/containerd.slipway", "This directory belongs to node w-1 of the Slipway cluster staging (ID 2).\n")
	inv, err := inventory.Read(m)
	if err != nil {
		t.Fatal(err)
	}
	p := resource.NewPass(m, inv, node.State{})
	err = errors.Join(mountDataDirectory(t.Context(), p), etcddata.MoveAside(m, node.Owner{Node: "cp-1"}, false), removeBindMounts(t.Context(), p))
	if err != nil {
		t.Fatal(err)
	}
	for pattern, want := range map[string]int{
		"etcd/member": 0, "etcd/removed-*/wal/0.wal": 1, "kubelet/*": 0, "containerd/x": 1, "precious": 1,
	} {
		if found, err := filepath.Glob(m.Path("/data", pattern)); err != nil || len(found) != want {
			t.Errorf("%s matches %q (%v), want %d files", pattern, found, err, want)
		}
	}
}
