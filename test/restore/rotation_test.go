//go:build torture

package restore

import (
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// TestRestoreAfterRotation restores an archive from before a rotation of all keys, with a state directory of that time.
func TestRestoreAfterRotation(t *testing.T) {
	c := harness.NewCluster(t, "resrot", "10.184.0", "cp-1=11")
	file := c.WriteSingle(harness.NodeBlock("cp-1", "control-plane", "11"))
	c.Must("apply", "-f", file)
	c.KubectlInShell("create secret generic kept --from-literal=word=swordfish")
	archive, identity := c.Archive(file)
	outdated := c.Checkout("outdated", true)
	c.Exec("cp-1", "cp", "-r", "/etc/kubernetes/pki", "/root/stolen")
	c.KubectlInShell("delete secret kept")
	log := filepath.Join(c.Dir, "rotate.log")
	c.Must("certs", "rotate", "--yes", "-f", file, "--log", log)
	// With one control plane, no other candidate can take the Lease during the restart.
	if events := harness.EventLines(log); !strings.Contains(events, "Lease kube-controller-manager released") {
		t.Fatalf("the Lease of the controller manager was not released:\n%s", events)
	}
	c.Must("certs", "rotate", "--finish", "--accept=broken-workloads", "--yes", "-f", file)
	rotated := c.CAHash("cp-1")

	c.Part("the backup needs a consent of its own", func(*testing.T) {
		c.Says(c.Run("backup", "restore", "-f", outdated, archive, "--identity", identity, "--accept=unproven-backup", "--yes"), 3, "--accept retired-key")
		c.Says(c.Run("backup", "show", "-f", file, archive, "--accept=unproven-backup"), 3, "--accept retired-key")
	})
	c.Part("its Secrets can be read", func(*testing.T) {
		c.Says(c.Run("backup", "show", "-f", file, archive, "-n", "default", "secret/kept", "--accept=retired-key"), 0, "kept")
	})
	c.Step("it is restored", func(t *testing.T) {
		r := c.Run("backup", "restore", "-f", outdated, archive, "--identity", identity, "--accept=retired-key", "--yes")
		t.Logf("%s%s", r.Stdout, r.Stderr)
		c.Says(r, 0, "Retired keys stay retired")
	})
	c.Part("the data is back, and the retired keys are not", func(t *testing.T) {
		got := c.KubectlInShell("get secret kept -o jsonpath={.data.word}")
		if got != base64.StdEncoding.EncodeToString([]byte("swordfish")) {
			t.Errorf("the Secret has %q", got)
		}
		if hash := c.CAHash("cp-1"); hash != rotated {
			t.Errorf("the CA is %s, want %s", hash, rotated)
		}
		stored := c.Etcdctl("cp-1", "etcdctl get --prefix /registry/secrets | grep -ao 'secretbox:v1:key[0-9]*' | sort -u")
		if strings.TrimSpace(stored) != "secretbox:v1:key2" {
			t.Errorf("Secrets are encrypted with %q", stored)
		}
		if strings.Contains(c.Exec("cp-1", "cat", "/etc/kubernetes/pki/encryption.yaml"), "name: key1") {
			t.Error("the API server still has the retired encryption key")
		}
		trusted := c.KubectlInShell("get configmaps -A -o jsonpath={..data}")
		for _, name := range []string{"ca.crt", "front-proxy-ca.crt"} {
			line := strings.TrimSpace(c.Exec("cp-1", "sed", "-n", "2p", "/root/stolen/"+name))
			if strings.Contains(trusted, line) {
				t.Errorf("a ConfigMap still has the retired %s", name)
			}
		}
		c.Want(0, "plan", "-f", file)
		c.Want(0, "status", "-f", outdated)
	})
}
