//go:build torture

package restore

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"filippo.io/age"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/test/harness"
)

// ofVersions is the archive as if other versions had made it, encrypted to the same recipients.
func ofVersions(c *harness.Cluster, path, identity, kubernetes, etcd string) string {
	c.T.Helper()
	a, err := archive.Open(path)
	if err != nil {
		c.T.Fatal(err)
	}
	defer a.Close()
	keys, err := archive.ReadIdentities(identity)
	if err != nil {
		c.T.Fatal(err)
	}
	secrets, err := a.Unlock(keys...)
	if err != nil {
		c.T.Fatal(err)
	}
	m := a.Manifest()
	recipients, err := archive.ParseRecipients(strings.Join(m.Recipients, "\n"))
	if err != nil {
		c.T.Fatal(err)
	}
	snapshot := func(w io.Writer, _ *archive.Manifest) error { return a.CheckSnapshot(w, 1<<30) }
	m.Versions.Kubernetes, m.Versions.Etcd = kubernetes, etcd
	set, err := pki.Rebuild(map[string]map[string][]byte{m.Node: secrets})
	if err != nil {
		c.T.Fatal(err)
	}
	signer, err := set.CASigner()
	if err != nil {
		c.T.Fatal(err)
	}
	other := filepath.Join(c.Dir, "other.slipway")
	if _, err := archive.Create(other, archive.Contents{Manifest: m, Spec: a.ClusterFile(), Secrets: secrets, Recipients: recipients, Signer: signer, Snapshot: snapshot}); err != nil {
		c.T.Fatal(err)
	}
	return other
}

// restoreRefuses tries all that is refused while the cluster serves, and wants it untouched.
func restoreRefuses(c *harness.Cluster, file, a, key, body string) {
	t := c.T
	t.Helper()
	began := c.Exec("cp-1", "sh", "-c", "ls -di /proc/$(pgrep -x etcd) && stat -c %Y /var/lib/etcd/member")
	whole, err := os.ReadFile(a)
	if err != nil {
		t.Fatal(err)
	}
	damaged := filepath.Join(t.TempDir(), "damaged")
	at := len(whole) / 2
	bad := slices.Clone(whole)
	bad[at] ^= 1
	if err := os.WriteFile(damaged, bad, 0o600); err != nil {
		t.Fatal(err)
	}
	c.Says(c.Run("backup", "restore", "-f", file, damaged, "--yes"), 3, "it is damaged")
	stranger, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	wrong := filepath.Join(t.TempDir(), "wrong")
	if err := os.WriteFile(wrong, []byte(stranger.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Says(c.Run("backup", "restore", "-f", file, a, "--identity", wrong, "--yes"), 3, "the identity that was given is none of them")
	v := harness.KubernetesVersion()
	c.Says(c.Run("backup", "restore", "-f", file, ofVersions(c, a, key, "1.30.9", "3.5.21"), "--yes"), 3, "is of Kubernetes 1.30.9, and the file says "+v)
	c.Says(c.Run("backup", "restore", "-f", file, ofVersions(c, a, key, v, "3.9.0"), "--yes"), 3,
		"is of etcd 3.9.0", "cannot read that", "name a bundle with etcd 3.9")
	c.Says(c.Run("backup", "restore", "-f", file, a, "--gone", "cp-3", "--yes"), 3, "it is in the file")
	c.Says(c.Run("backup", "restore", "-f", file, a), 3, "nothing was changed")
	newer := filepath.Join(t.TempDir(), schedule.ArchiveName("res", time.Now().AddDate(0, 0, 1))) // an old backup under a new name
	if err := os.WriteFile(newer, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	c.Says(c.Run("backup", "restore", "-f", file, newer, "--yes"), 3, "is called as one of another time", "--accept unproven-backup")
	plan := c.Run("backup", "restore", "-f", file, newer)
	c.Says(plan, 3, "writes since the backup was taken are LOST", "is called as one of another time", "data on", "cp-1, cp-2, cp-3")
	t.Logf("the plan:\n%s", plan.Stdout)

	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	other := func(from, to string) string {
		path := filepath.Join(c.Dir, "other.hcl")
		if err := os.WriteFile(path, bytes.Replace(text, []byte(from), []byte(to), 1), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	c.Says(c.Run("backup", "restore", "-f", other(`cluster "res"`, `cluster "resx"`), a, "--yes"), 3, `is of the cluster "res", and the file of "resx"`)

	// A control plane that is taken out of the file and only cannot be reached goes on with the cluster.
	c.Write(strings.NewReplacer(harness.NodeBlock("cp-2", "control-plane", "12"), "", harness.NodeBlock("cp-3", "control-plane", "13"), "").Replace(body))
	c.Lab("disconnect", "cp-3")
	c.Says(c.Run("backup", "restore", "-f", file, a, "--yes"), 4, "cp-3", "does not answer", "--gone cp-3")
	c.Lab("connect", "cp-3")
	c.Says(c.Run("backup", "restore", "-f", file, a, "--gone", "cp-3", "--yes"), 4, "cp-3", "it answers", "although --gone names it")
	c.Write(body)
	if now := c.Exec("cp-1", "sh", "-c", "ls -di /proc/$(pgrep -x etcd) && stat -c %Y /var/lib/etcd/member"); now != began {
		t.Errorf("a refused restore touched etcd: %q, now %q", began, now)
	}
	c.BecomesReady("cp-1", "cp-2", "cp-3", "w-1")
}
