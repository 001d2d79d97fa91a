package inventory

import (
	"testing"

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
