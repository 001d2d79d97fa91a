package inventory

import (
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestKeepIsWholeOrNot: a copy that was cut off is made again.
func TestKeepIsWholeOrNot(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/kubernetes/admin.conf", "x")
	nodetest.Write(t, m, node.KubeadmBackupDir("one")+".unfinished/etc/kubernetes/stale", "y")
	if err := BackUpKubeadmFiles(m, "one"); err != nil {
		t.Fatal(err)
	}
	if nodetest.Has(m, node.KubeadmBackupDir("one")+"/etc/kubernetes/stale") || nodetest.Read(t, m, node.KubeadmBackupDir("one")+"/etc/kubernetes/admin.conf") != "x" || nodetest.Has(m, node.KubeadmBackupDir("one")+".unfinished") {
		t.Error(nodetest.Tree(t, m))
	}
}

func TestRetireDropIns(t *testing.T) {
	const dropIn = "/etc/containerd/conf.d/99-nvidia.toml"
	m := nodetest.New(t)
	nodetest.Write(t, m, dropIn, "version = 2")
	for range 2 {
		if err := RetireDropIns(m); err != nil || nodetest.Has(m, dropIn) || !nodetest.Has(m, dropIn+".before-slipway") {
			t.Errorf("the file does not have its new name: %v", err)
		}
	}
}

func TestForgetHandOver(t *testing.T) {
	const mark, data = layout.EtcdMark + "0123456789abcdef", layout.EtcdWAL + "/0.wal"
	m := nodetest.New(t)
	nodetest.Write(t, m, mark, "x")
	nodetest.Write(t, m, data, "x")
	if err := ForgetHandOver(m); err != nil || !nodetest.Has(m, mark) {
		t.Errorf("a machine that was not handed over has lost its mark: %v", err)
	}
	nodetest.Write(t, m, layout.HandedOver, "x")
	if err := ForgetHandOver(m); err != nil || nodetest.Has(m, mark) || nodetest.Has(m, layout.HandedOver) || !nodetest.Has(m, data) {
		t.Errorf("got %v and %s, want only etcd's data", err, nodetest.Tree(t, m))
	}
}
