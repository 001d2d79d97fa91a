//go:build torture

package test

import (
	"encoding/base64"
	"strings"
	"testing"
)

// TestRestoreAfterRotation restores an archive from before a rotation of all keys, with a state directory of that time.
func TestRestoreAfterRotation(t *testing.T) {
	c := newCluster(t, "resrot", "10.184.0", "cp-1=11")
	file := c.writeSingle(nodeBlock("cp-1", "control-plane", "11"))
	c.must("apply", "-f", file)
	c.kubectlInShell("create secret generic kept --from-literal=word=swordfish")
	archive, identity := c.archive(file)
	outdated := c.checkout("outdated", true)
	c.exec("cp-1", "cp", "-r", "/etc/kubernetes/pki", "/root/stolen")
	c.kubectlInShell("delete secret kept")
	// With one control plane, no other candidate can take the Lease during the restart.
	c.says(c.run("certs", "rotate", "--yes", "-f", file), 0, "Lease kube-controller-manager released")
	c.must("certs", "rotate", "--finish", "--accept=broken-workloads", "--yes", "-f", file)
	rotated := c.caHash("cp-1")

	c.part("the backup needs a consent of its own", func(*testing.T) {
		c.says(c.run("backup", "restore", "-f", outdated, archive, "--identity", identity, "--accept=unproven-backup", "--yes"), 3, "--accept retired-key")
		c.says(c.run("backup", "show", "-f", file, archive, "--accept=unproven-backup"), 3, "--accept retired-key")
	})
	c.part("its Secrets can be read", func(*testing.T) {
		c.says(c.run("backup", "show", "-f", file, archive, "-n", "default", "secret/kept", "--accept=retired-key"), 0, "kept")
	})
	c.step("it is restored", func(t *testing.T) {
		r := c.run("backup", "restore", "-f", outdated, archive, "--identity", identity, "--accept=retired-key", "--yes")
		t.Logf("%s%s", r.stdout, r.stderr)
		c.says(r, 0, "Retired keys stay retired")
	})
	c.part("the data is back, and the retired keys are not", func(t *testing.T) {
		got := c.kubectlInShell("get secret kept -o jsonpath={.data.word}")
		if got != base64.StdEncoding.EncodeToString([]byte("swordfish")) {
			t.Errorf("the Secret has %q", got)
		}
		if hash := c.caHash("cp-1"); hash != rotated {
			t.Errorf("the CA is %s, want %s", hash, rotated)
		}
		stored := c.etcdctl("cp-1", "etcdctl get --prefix /registry/secrets | grep -ao 'secretbox:v1:key[0-9]*' | sort -u")
		if strings.TrimSpace(stored) != "secretbox:v1:key2" {
			t.Errorf("Secrets are encrypted with %q", stored)
		}
		if strings.Contains(c.exec("cp-1", "cat", "/etc/kubernetes/pki/encryption.yaml"), "name: key1") {
			t.Error("the API server still has the retired encryption key")
		}
		trusted := c.kubectlInShell("get configmaps -A -o jsonpath={..data}")
		for _, name := range []string{"ca.crt", "front-proxy-ca.crt"} {
			line := strings.TrimSpace(c.exec("cp-1", "sed", "-n", "2p", "/root/stolen/"+name))
			if strings.Contains(trusted, line) {
				t.Errorf("a ConfigMap still has the retired %s", name)
			}
		}
		c.want(0, "plan", "-f", file)
		c.want(0, "status", "-f", outdated)
	})
}
