//go:build torture

package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/test/harness"
)

// TestStoredDeclarations restores, by hand, the backup of a real cluster that commit d679b15b has made. A cluster file
// then takes the cluster on, with a text that ends in a newline, and replaces a declaration that cannot be read.
func TestStoredDeclarations(t *testing.T) {
	fixtures := filepath.Join(harness.SourceTree(t), "internal/migrate/testdata/backup")
	earlier, earlierIdentity := filepath.Join(fixtures, "d679b15b-cluster.slipway"), filepath.Join(fixtures, "identity")
	a, err := archive.Open(earlier)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	hash := a.Manifest().SignedBy()
	t.Setenv("KUBERNETES", a.Manifest().Versions.Kubernetes)
	c := harness.NewCluster(t, "stored", "10.158.0", "cp-1=11")
	bundle := harness.BundlePath(c.Root, harness.KubernetesVersion())
	hasSecret := func() {
		c.T.Helper()
		if got, want := c.Kubectl("get", "secret", "kept", "-o", "go-template={{.data.word | base64decode}}"), "earlier"; got != want {
			c.T.Errorf("the Secret: got %q, want %q", got, want)
		}
	}

	c.Step("the earlier backup is verified and shown", func(*testing.T) {
		keys := []string{earlier, "--identity", earlierIdentity, "--ca-hash", hash, "--bundle", bundle}
		c.Must(append([]string{"backup", "verify"}, keys...)...)
		c.Says(c.Run(append([]string{"backup", "show", "-n", "default"}, keys...)...), 0, "Secret default kept")
	})
	c.Step("it is restored by hand", func(t *testing.T) {
		c.Bring("cp-1")
		for from, to := range map[string]string{earlier: "opt/a.slipway", earlierIdentity: "opt/identity"} {
			if err := harness.CopyFile(from, c.Inside("cp-1", to)); err != nil {
				t.Fatal(err)
			}
		}
		c.By("cp-1", 0, "Restored the data of", "backup restore /opt/a.slipway --here --identity /opt/identity "+
			"--bundle /opt/slipway.bundle --yes --accept replace-original --ca-hash "+hash)
		hasSecret()
		if got := c.Kubectl("get", "-A", "daemonsets,clusterroles,validatingadmissionpolicies", "-o", "name"); strings.Contains(got, "flannel") {
			t.Errorf("got the former pod network among:\n%s", got)
		}
		if got := c.Exec("cp-1", "cat", "/etc/kubernetes/pki/authorization.yaml"); !strings.Contains(got, "bob") {
			t.Errorf("got:\n%s\nwant the revocation of bob", got)
		}
		c.By("cp-1", 0, `"privileged"`, "export")
	})
	c.Step("a flaw on the machine keeps nobody from the data", func(*testing.T) {
		const own = "/var/lib/slipway/cluster/cluster.hcl"
		c.Exec("cp-1", "sh", "-c", `printf 'unknown {\n}\n' >>`+own)
		_, recipient := c.Key("other")
		c.By("cp-1", 0, "It is read without lines", "backup create /opt/b.slipway --recipients "+recipient)
		c.By("cp-1", 0, `node "cp-1"`, "export")
	})

	if err := os.WriteFile(filepath.Join(c.Dir, "client-id"), []byte("kubernetes\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	file := c.WriteSingle(harness.NodeBlock("cp-1", "control-plane", "11") + "pod_security { enforce = \"privileged\" }\n" +
		"oidc \"corp\" {\n  issuer = \"https://NET.11:1\"\n  client_ids = [file(\"client-id\")]\n}\n")
	c.Step("a newline spoils no backup", func(*testing.T) {
		c.Must("apply", "-f", file)
		path, identity := c.Archive(file)
		c.Must("backup", "verify", path, "--identity", identity, "--ca-hash", hash, "--bundle", bundle)
		c.Kubectl("delete", "secret", "kept")
		c.Must("backup", "restore", "-f", file, path, "--yes")
		hasSecret()
		c.Must("apply", "-f", file)
	})
	c.Step("a Secret comes back from the earlier backup", func(*testing.T) {
		c.Kubectl("delete", "secret", "kept")
		c.Must("backup", "undelete", "-f", file, "--from", earlier, "-n", "default", "secret/kept", "--yes")
		hasSecret()
	})
	c.Step("apply replaces a declaration that cannot be read", func(*testing.T) {
		c.Kubectl("-n", "kube-system", "patch", "configmap", "slipway", "-p", `{"data": {"cluster.hcl": "{"}}`)
		c.Says(c.Run("plan", "-f", file), exit.Changes, "The apply replaces it")
		c.Must("apply", "-f", file)
		c.Must("plan", "-f", file)
	})
}
