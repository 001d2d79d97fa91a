package fleettest

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/pki"
)

// Recipient is a valid age recipient for tests that never decrypt.
const Recipient = "age1t7rxyev2z3rw82stdlrrepyc39nvn86l5078zqkf5uasdy86jp6svpy7pa"

// IrreplaceableFiles returns the contents of the files at [pki.IrreplaceablePaths] on a control plane with these keys, by
// path.
func IrreplaceableFiles(certs *pki.Set) map[string][]byte {
	files := map[string][]byte{
		pki.ServiceAccountPath + ".pub": certs.ServiceAccount.Cert,
		pki.ServiceAccountPath + ".key": certs.ServiceAccount.Key,
		pki.EncryptionPath: []byte("resources:\n- resources: [secrets]\n  providers:\n  - secretbox: {keys: " +
			"[{name: a, secret: " + base64.StdEncoding.EncodeToString(certs.EncryptionKey) + "}]}\n"),
	}
	for _, a := range pki.Authorities() {
		files[a.Path+".crt"], files[a.Path+".key"] = certs.CA(a.Name).Cert, certs.CA(a.Name).Key
	}
	return files
}

// NewArchive writes a backup archive of r's cluster, and returns its path and the path of the age identity that
// decrypts it. change may edit the contents first, or be nil.
func NewArchive(t *testing.T, r *fleet.Fleet, change func(*archive.Contents)) (path, identity string) {
	t.Helper()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	recipient, err := archive.ParseRecipient(key.Recipient().String())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	page := make([]byte, 4096)
	sum := sha256.Sum256(page)
	snapshot := filepath.Join(dir, "snapshot.db")
	identity = filepath.Join(dir, "key.txt")
	if err := errors.Join(os.WriteFile(snapshot, append(page, sum[:]...), 0o600),
		os.WriteFile(identity, []byte(key.String()+"\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	c := archive.Contents{
		Manifest: archive.Manifest{
			Taken: time.Now().Add(-time.Hour), Cluster: archive.Cluster{Name: r.Cluster.Name, ID: r.Certs.ClusterID()},
			Node:     "cp-1",
			Versions: archive.Versions{Kubernetes: versiontest.LaterPatch(), Etcd: "3.6.14"},
			Etcd: archive.Etcd{Revision: 4000, Members: []archive.Member{
				{Name: "cp-0", Peer: "https://10.0.0.10:2380"}, {Name: "cp-1", Peer: "https://10.0.0.11:2380"},
			}},
		},
		Spec: config.Write(r.Cluster), Secrets: IrreplaceableFiles(r.Certs), Snapshot: snapshot,
		Recipients: []archive.Recipient{recipient},
	}
	if c.Signer, err = r.Certs.CASigner(); err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(&c)
	}
	path = filepath.Join(dir, "prod.slipway")
	if _, err := archive.Create(path, c); err != nil {
		t.Fatal(err)
	}
	return path, identity
}
