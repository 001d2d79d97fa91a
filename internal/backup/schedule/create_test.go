package schedule

import (
	"io"
	"path/filepath"
	"testing"

	"filippo.io/age"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/pki"
)

// age refuses to mix post-quantum recipients with others. The frozen archive also shows that keys of today open format 3.
func TestClusterKeyFitsTheRecipients(t *testing.T) {
	const dir = "../../migrate/testdata/backup/"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	unlock := func(path string, identities ...archive.Identity) (*archive.Archive, map[string][]byte) {
		t.Helper()
		a, err := archive.Open(path)
		must(err)
		t.Cleanup(func() { must(a.Close()) })
		files, err := a.Unlock(identities...)
		must(err)
		return a, files
	}
	identities, err := archive.ReadIdentities(dir + "identity")
	must(err)
	_, files := unlock(dir+"format-3.slipway", identities...)
	keys, err := pki.Rebuild(map[string]map[string][]byte{"cp": files})
	must(err)
	frozen, _ := unlock(dir+"format-3.slipway", keys.BackupIdentities()...)
	signer, err := keys.CASigner()
	must(err)

	classic, err := age.GenerateX25519Identity()
	must(err)
	hybrid, err := age.GenerateHybridIdentity()
	must(err)
	for text, identity := range map[string]archive.Identity{"": nil, classic.Recipient().String(): classic, hybrid.Recipient().String(): hybrid} {
		recipients, err := archive.ParseRecipients(text)
		must(err)
		recipients, err = WithClusterKey(recipients, keys)
		must(err)
		path := filepath.Join(t.TempDir(), "a"+Extension)
		_, err = archive.Create(path, archive.Contents{
			Manifest: frozen.Manifest(), Spec: frozen.ClusterFile(), Secrets: files, Recipients: recipients, Signer: signer,
			Snapshot: func(w io.Writer, _ *archive.Manifest) error { return frozen.CheckSnapshot(w, 1<<20) },
		})
		must(err)
		unlock(path, keys.BackupIdentities()...)
		if identity != nil {
			unlock(path, identity)
		}
	}
}
