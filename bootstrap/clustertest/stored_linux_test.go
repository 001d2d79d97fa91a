package clustertest

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

var freeze = flag.String("freeze", "", "write the stored formats to testdata/stored, under the name of this release")

// TestStoredFormats reads what each release has stored. The files of a release that is out must never change. Their keys
// belong to a simulated cluster. The packages of the record and of the inventory have tests of the same name.
func TestStoredFormats(t *testing.T) {
	if *freeze != "" {
		Test(t, func(t *testing.T, w *World) { freezeFormats(t, w, filepath.Join("testdata", "stored", *freeze)) })
	}
	releases, err := filepath.Glob("testdata/stored/*")
	if err != nil || len(releases) == 0 {
		t.Fatalf("no release has files: %v", err)
	}
	for _, release := range releases {
		t.Run(filepath.Base(release), func(t *testing.T) { readFormats(t, release) })
	}
}

func freezeFormats(t *testing.T, w *World, to string) {
	from, own := upgradeFiles("cp-1 w-1")
	from.create(t, w)
	own.held = "w-1"
	for _, command := range []func(*testing.T, *World) Command{own.apply, own.rotateKeys, own.backup} {
		succeed(t, w, command(t, w))
	}
	must(t, os.CopyFS(filepath.Join(to, "state"), os.DirFS(filepath.Join(w.Dir, "state"))))
	for _, name := range []string{".gitignore", "lock", "snapshots"} {
		must(t, rmtree.RemoveAll(filepath.Join(to, "state", name)))
	}
	backup, err := os.ReadFile(archivePath(w))
	must(t, err)
	m := w.named("cp-1")
	for name, content := range map[string][]byte{
		"backup.slipway": backup, "cluster.hcl": config.Write(own.apply(t, w).Cluster), "record.json": m.file(node.RecordFile),
		"last.json": w.named("w-1").file(node.LastStateFile), "keyring.json": m.file(pki.KeyringPath), "access.json": m.file(access.ListPath),
	} {
		must(t, os.WriteFile(filepath.Join(to, name), content, 0o600))
	}
}

func readFormats(t *testing.T, release string) {
	dir := t.TempDir() // git keeps no permissions, and keys must be private
	must(t, os.CopyFS(dir, os.DirFS(release)))
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, _ error) error {
		if d.IsDir() {
			return os.Chmod(path, 0o700)
		}
		return os.Chmod(path, 0o600)
	}))
	read := func(name string) []byte {
		content, err := os.ReadFile(filepath.Join(dir, name))
		must(t, err)
		return content
	}
	state, err := statedir.OpenReadOnly(filepath.Join(dir, "state"))
	must(t, err)
	keys, err := state.Load()
	must(t, err)
	keyring, err := pki.FromKeyring(read("keyring.json"))
	must(t, err)
	accessKeys, err := pki.AccessKeysOf(read("keyring.json"), nil)
	must(t, err)
	_, err = access.Decode(read("access.json"), accessKeys)
	must(t, err)
	last, err := node.DecodeLastState(read("last.json"))
	must(t, err)
	must(t, last.Validate())
	declared, err := config.ReadStored("it", read("cluster.hcl"), config.LoadOptions{AllowUnsupported: true, Kubernetes: kubeversion.Default()})
	must(t, err)
	backup, err := archive.Open(filepath.Join(dir, "backup.slipway"))
	must(t, err)
	defer backup.Close()
	for what, isRead := range map[string]bool{
		"the state":       len(state.State().AppliedNodes()) == 2 && state.State().HasServed() && state.State().VersionChange().From != "",
		"the keyring":     keyring.CAHash() == keys.CAHash(),
		"the last state":  last.Cluster == keys.ClusterID() && len(last.Resources) > 0,
		"the declaration": len(declared.Nodes) == 2 && len(declared.Upgrade.Groups) == 1,
		"the backup":      backup.Manifest().Cluster.ID == keys.ClusterID(),
	} {
		if !isRead {
			t.Errorf("%s has lost its content", what)
		}
	}
}
