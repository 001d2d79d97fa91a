//go:build torture

package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/pki"
)

// TestEncryptedSnapshots opens snapshots with tar, age and zstd after a rotation, restores one, and purges the cluster.
func TestEncryptedSnapshots(t *testing.T) {
	needtest.Program(t, "age", "age")
	needtest.Program(t, "zstd", "zstd")
	const planted = "planted-in-a-configmap"
	c := newCluster(t, "sealed", "10.153.7", "cp-1=11")
	c.writeSingle(nodeBlock("cp-1", "control-plane", "11"))
	before := c.inventory("cp-1")
	c.must("apply")
	c.kubectl("create", "configmap", "kept", "--from-literal=a="+planted)
	var running, stopped status.Snapshot
	c.decode(&running, "etcd", "snapshot", "-o", "json")
	c.kubectl("delete", "configmap", "kept")
	c.must("certs", "rotate", "--yes")

	onMachine := filepath.Join(t.TempDir(), "backup.key")
	noError(t, os.WriteFile(onMachine, []byte(c.exec("cp-1", "cat", pki.BackupKeyPath)), 0o600))
	wantPlanted := func(path string) {
		t.Helper()
		for _, key := range []string{onMachine, filepath.Join(c.dir, ".slipway", c.name, "pki", "backup.key")} {
			const script = `tar -xOf "$1" snapshot.db.zst.age | age -d -i "$2" | zstd -d | grep -a -c "$3"`
			if out, err := exec.Command("bash", "-o", "pipefail", "-c", script, "-", path, key, planted).CombinedOutput(); err != nil {
				t.Errorf("%s with %s: %v\n%s", path, key, err, out)
			}
		}
	}
	wantPlanted(running.Path)
	c.must("backup", "restore", running.Path, "--yes")
	if got := c.kubectl("get", "configmap/kept", "-o", "jsonpath={.data.a}"); got != planted {
		t.Errorf("the restore has brought back %q, want %q", got, planted)
	}

	c.exec("cp-1", "sh", "-ec", "rm /etc/kubernetes/manifests/etcd.yaml; while pidof etcd; do sleep 1; done")
	c.decode(&stopped, "etcd", "snapshot", "-o", "json")
	if stopped.Quorum {
		t.Errorf("got %+v, want a snapshot from the member's files", stopped)
	}
	wantPlanted(stopped.Path)
	if out, _ := exec.Command("grep", "-r", "-l", planted, filepath.Join(c.dir, ".slipway")).CombinedOutput(); len(out) > 0 {
		t.Errorf("the state directory shows the ConfigMap in %s", strings.TrimSpace(string(out)))
	}

	c.must("destroy", "--yes", "--purge")
	c.exec("cp-1", "sh", "-ec", "rm -r /var/lib/etcd/removed-*") // the restore has left it
	if left := diff(before, c.inventory("cp-1")); left != "" {
		t.Errorf("destroy has left something:\n%s", left)
	}
}
