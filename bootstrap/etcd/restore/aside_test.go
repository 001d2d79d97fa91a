package restore

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// TestKeptStateIsFoundByItsAuthority checks that the keys of another destroyed cluster are not taken.
func TestKeptStateIsFoundByItsAuthority(t *testing.T) {
	own := fleettest.New(t)
	other, err := pki.FromCACertificate(own.Certs.CA(pki.EtcdCA).Cert)
	if err != nil {
		t.Fatal(err)
	}
	stateDir := filepath.Join(t.TempDir(), "test")
	want := stateDir + statedir.DestroyedSuffix + "20260101T000000Z"
	dir, err := statedir.Open(want)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(dir.Save(own.Certs), dir.Close()); err != nil {
		t.Fatal(err)
	}
	path, keys, err := findKeptState(fleet.Local{}, stateDir, string(own.Certs.CA(pki.KubernetesCA).Cert))
	if err != nil || path != want || keys.CAHash() != own.Certs.CAHash() {
		t.Errorf("found %q, %v; want %s", path, err, want)
	}
	if path, _, err := findKeptState(fleet.Local{}, stateDir, string(other.CA(pki.KubernetesCA).Cert)); path != "" || err != nil {
		t.Errorf("for another authority: found %q, %v", path, err)
	}
}

// TestKeptKeysWithoutAClusterFile covers a machine that apply has made, after reset.
func TestKeptKeysWithoutAClusterFile(t *testing.T) {
	certs := fleettest.New(t).Certs
	local := fleet.Local{Root: t.TempDir()}
	kept, err := statedir.Open(filepath.Join(local.Path(layout.Removed), "20260101T000000Z", "state"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(kept.Save(certs), kept.Close()); err != nil {
		t.Fatal(err)
	}
	_, err = LocalOptions{Local: local}.readKeptDeclaration(string(certs.CA(pki.KubernetesCA).Cert))
	fleettest.WantErrorContains(t, err, "no cluster file")
}

func TestCutMachine(t *testing.T) {
	for place, want := range map[string]string{"cp-1:/var/a": "cp-1", "./cp-1:/a": "", "/var/a": "", "12:00.db": ""} {
		if name, _, ok := cutMachine(place); ok != (want != "") || ok && name != want {
			t.Errorf("%s: got %q, %t; want %q", place, name, ok, want)
		}
	}
}

func TestKeptKeysAreARisk(t *testing.T) {
	f := fleettest.New(t)
	kept, err := statedir.Open(f.Dir.Path() + statedir.DestroyedSuffix + "20260101T000000Z")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(kept.Save(f.Certs), kept.Close()); err != nil {
		t.Fatal(err)
	}
	r := newRestore(f, Options{})
	r.source = &source{origin: origin{ca: string(f.Certs.CA(pki.KubernetesCA).Cert)}}
	if _, _, err := r.recoverCerts(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(r.risks(), func(risk plan.Risk) bool { return risk.Name == plan.OldKeys }) {
		t.Errorf("the risks are %v", r.risks())
	}
}
