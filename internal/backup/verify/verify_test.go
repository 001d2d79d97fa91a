package verify

import (
	"bytes"
	"encoding/base64"
	"errors"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/archive/archivetest"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/release"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/config/kubeversion/versiontest"
	"github.com/slipway/slipway/pki"
)

// keysOf are those of a new cluster as they lie on its control planes, and the cluster's ID.
func keysOf(t *testing.T) (files map[string][]byte, id string) {
	t.Helper()
	c := &config.Cluster{
		Name: "prod", Kubernetes: kubeversion.Default(), Endpoint: netip.MustParseAddrPort("10.0.0.100:6443"),
		Network: config.Network{Pods: netip.MustParsePrefix("10.244.0.0/16"), Services: netip.MustParsePrefix("10.96.0.0/16"), DNS: "cluster.local"},
		PKI:     config.PKI{Algorithm: "ecdsa-p256", CALifetime: 24 * time.Hour, Lifetime: time.Hour},
		Nodes:   []config.Node{{Name: "cp-1", Role: config.ControlPlane, Address: netip.MustParseAddr("10.0.0.11")}},
	}
	set, err := pki.Create(c, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	files = map[string][]byte{
		pki.ServiceAccountPath + ".pub": set.ServiceAccount.Cert, pki.ServiceAccountPath + ".key": set.ServiceAccount.Key,
		pki.EncryptionPath: []byte("resources:\n- resources: [secrets]\n  providers:\n  - secretbox: {keys: [{name: a, secret: " + base64.StdEncoding.EncodeToString(set.EncryptionKey) + "}]}\n"),
	}
	for _, a := range pki.Authorities() {
		files[a.Path+".crt"], files[a.Path+".key"] = set.CA(a.Name).Cert, set.CA(a.Name).Key
	}
	return files, set.ClusterID()
}

// archiveOf writes one with that declaration, whose snapshot holds nothing that could be restored.
func archiveOf(t *testing.T, files map[string][]byte, id, declared string) (path string, identity archive.Identity) {
	t.Helper()
	return archiveOver(t, files, id, declared, bytes.Repeat([]byte("page"), 1024))
}

// archiveOver writes one with that database.
func archiveOver(t *testing.T, files map[string][]byte, id, declared string, db []byte) (path string, identity archive.Identity) {
	t.Helper()
	dir := t.TempDir()
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	to, err := archive.ParseRecipient(key.Recipient().String())
	if err != nil {
		t.Fatal(err)
	}
	snapshot := archivetest.Snapshot(db)
	set, err := pki.Rebuild(map[string]map[string][]byte{"cp-1": files})
	if err != nil {
		t.Fatal(err)
	}
	signer, err := set.CASigner()
	if err != nil {
		t.Fatal(err)
	}
	recipients, err := schedule.WithClusterKey([]archive.Recipient{to}, set)
	if err != nil {
		t.Fatal(err)
	}
	path = filepath.Join(dir, "a.slipway")
	_, err = archive.Create(path, archive.Contents{
		Manifest: archive.Manifest{
			Taken: time.Now(), Cluster: archive.Cluster{Name: "prod", ID: id}, Node: "cp-1",
			Versions: archive.Versions{Kubernetes: kubeversion.Default(), Etcd: "3.6.16"}, Etcd: archive.Etcd{Revision: 1, Members: []archive.Member{{Name: "cp-1"}}},
		},
		Spec: []byte(declared), Secrets: files, Recipients: recipients, Signer: signer, Snapshot: snapshot,
	})
	if err != nil {
		t.Fatal(err)
	}
	return path, key
}

var declaration = `cluster "prod" {
  kubernetes = "` + kubeversion.Default() + `"
  endpoint   = "10.0.0.100:6443"
}
load_balancer "external" {}
node "cp-1" {
  role    = "control-plane"
  address = "10.0.0.11"
}
`

// TestKeysOfTheMachine: without an identity, Secrets in an archive of format 2 are read with the machine's keys, and all that is left open is that those in the archive
// can be opened. Keys of another cluster, or not all of them, are no keys.
func TestKeysOfTheMachine(t *testing.T) {
	const path = "../../migrate/testdata/backup/276d713e.slipway"
	files, identity := keysIn(t, path)
	others, _ := keysOf(t)
	some := maps.Clone(files)
	delete(some, pki.EncryptionPath)
	for name, c := range map[string]struct {
		how   Options
		open  []string
		given bool
		fails string
	}{
		"an identity":           {how: Options{Identities: []archive.Identity{identity}}},
		"neither":               {how: Options{}, open: []string{"that its keys can be read: no identity was given"}},
		"the machine's":         {how: Options{Keys: files}, open: []string{"that its sealed keys can be opened: that was not tried, for want of an identity"}, given: true},
		"both":                  {how: Options{Keys: others, Identities: []archive.Identity{identity}}},
		"another machine's":     {how: Options{Keys: others}, fails: "the keys that were given are of another cluster"},
		"not all the machine's": {how: Options{Keys: some}, fails: pki.EncryptionPath},
	} {
		t.Run(name, func(t *testing.T) {
			c.how.Path, c.how.Sink = path, event.Discard
			r := &run{Options: c.how, report: &Report{Path: path}}
			var err error
			if r.archive, err = archive.Open(path); err != nil {
				t.Fatal(err)
			}
			defer r.archive.Close()
			r.report.Manifest = r.archive.Manifest()
			if err := r.openKeys(t.Context()); c.fails != "" {
				if err == nil || !strings.Contains(err.Error(), c.fails) {
					t.Error(err)
				}
				return
			} else if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(r.report.Unverified, c.open) || r.report.UsedLocalKeys != c.given {
				t.Errorf("open %q, given %t", r.report.Unverified, r.report.UsedLocalKeys)
			}
			if has := r.keys != nil; has == (name == "neither") || has && !bytes.Equal(r.keys[pki.EncryptionPath], files[pki.EncryptionPath]) {
				t.Error("other keys than those")
			}
			// Secrets that were read are none that stay open.
			r.report.Objects = 2
			if r.keys != nil {
				r.report.Secrets = &SecretStats{Objects: 1}
			} else {
				r.report.Objects = 1
			}
			if err := r.account(census{keys: 2, secrets: 1}); err != nil {
				t.Error(err)
			}
			r.report.Restored = true
			if read := len(r.report.Unverified) == len(c.open); read != (r.keys != nil) || strings.Contains(r.report.Summary(), "every Secret (1)") != read || strings.Contains(r.report.Summary(), "this machine's key") != c.given {
				t.Errorf("%q, open %q", r.report.Summary(), r.report.Unverified)
			}
		})
	}
}

// TestWhoMadeIt: a machine knows its cluster's authority, and people its hash; without either it is left open, and what another has signed is refused.
func TestWhoMadeIt(t *testing.T) {
	files, id := keysOf(t)
	path, _ := archiveOf(t, files, id, declaration)
	a, err := archive.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	signed := a.Manifest()
	for name, c := range map[string]struct {
		how         Options
		open, fails string
	}{
		"the machine knows": {how: Options{Keys: files}},
		"people know":       {how: Options{CAHash: signed.SignedBy()}},
		"nobody knows":      {open: "no hash of your cluster's authority"},
		"another's":         {how: Options{CAHash: "sha256:00"}, fails: "signed by another authority"},
	} {
		c.how.Path, c.how.Sink = path, event.Discard
		r := &run{Options: c.how, archive: a, report: &Report{Manifest: signed}}
		if err := r.openKeys(t.Context()); err != nil {
			t.Fatal(err)
		}
		r.report.Unverified = nil
		err := r.checkSigner(t.Context())
		if said := strings.Join(r.report.Unverified, "; "); (err != nil) != (c.fails != "") || err != nil && !strings.Contains(err.Error(), c.fails) || (said != "") != (c.open != "") || !strings.Contains(said, c.open) {
			t.Errorf("%s: open %q, %v", name, said, err)
		}
	}
}

// TestProgramsOfAnotherVersionProveNothing: all that could be looked at is good, and that it can be restored is not said of it.
func TestProgramsOfAnotherVersionProveNothing(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("programs run on Linux")
	}
	files, id := keysOf(t)
	path, _ := archiveOf(t, files, id, declaration)
	programs := t.TempDir()
	for _, name := range []string{"kube", "etcdutl"} {
		if err := os.WriteFile(filepath.Join(programs, name), []byte("#!/bin/sh\necho Kubernetes v"+versiontest.Previous()+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	report, err := Archive(t.Context(), Options{Path: path, Keys: files, Programs: programs, Temp: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	if report.Restored || report.Complete || report.Summary() != "" || len(report.Unverified) != 1 || !strings.Contains(report.Unverified[0], "are of Kubernetes "+versiontest.Previous()+", and the backup of "+kubeversion.Default()) {
		t.Errorf("%+v", report)
	}
}

func TestUntrustedBundleEndsTheProof(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("programs run on Linux")
	}
	files, id := keysOf(t)
	path, _ := archiveOf(t, files, id, declaration)
	refusal := release.UntrustedError(release.Origin{})
	find := func(string) (*bundle.Bundle, error) { return nil, refusal }
	if _, err := Archive(t.Context(), Options{Path: path, Keys: files, FindBundle: find, Temp: t.TempDir()}); !errors.Is(err, refusal) {
		t.Errorf("error %v, expected the refusal", err)
	}
}
