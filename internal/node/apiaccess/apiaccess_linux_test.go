package apiaccess

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var settings = config.PKI{Algorithm: "ecdsa-p256", Lifetime: time.Hour, CALifetime: 48 * time.Hour}

func newKeys(t *testing.T) *pki.Set {
	t.Helper()
	set, err := pki.Create(&config.Cluster{PKI: settings}, time.Now())
	must(t, err)
	return set
}

// controlPlane returns a machine with the files that an apply writes, and its admin.conf.
func controlPlane(t *testing.T, set *pki.Set) (machine.Machine, []byte) {
	t.Helper()
	m := machine.Machine{Root: t.TempDir()}
	ca := set.CA(pki.KubernetesCA)
	admin, err := pki.Kubeconfig("test", "https://192.0.2.1", ca.Cert, "admin", set.SharedLeaf(pki.Admin))
	must(t, err)
	for path, text := range map[string][]byte{
		caPath + ".crt": ca.Cert, caPath + ".key": ca.Key, layout.AdminConf: admin,
		access.AuthorizersPath: []byte("authorizers: [{type: RBAC, name: rbac}]"),
	} {
		must(t, os.MkdirAll(filepath.Dir(m.Path(path)), 0o700))
		must(t, os.WriteFile(m.Path(path), text, 0o600))
	}
	must(t, Update(m, set.AccessFile()))
	return m, admin
}

func read(t *testing.T, m machine.Machine, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(m.Path(path))
	must(t, err)
	return text
}

// TestRevocationSpreads revokes on one control plane, and passes the value in etcd to another.
func TestRevocationSpreads(t *testing.T) {
	set := newKeys(t)
	first, _ := controlPlane(t, set)
	second, admin := controlPlane(t, set)
	if shared, err := exchange(first, nil); shared != nil || err != nil {
		t.Fatalf("an empty list is written to etcd: %s, %v", shared, err)
	}
	must(t, Update(first, access.List{}.Revoke("alice", time.Now()).RevokeAdmin(time.Now()).Encode(set.AccessKeys())))
	shared, err := exchange(first, set.AccessFile()) // as after a restore
	must(t, err)
	if again, err := exchange(second, shared); again != nil || err != nil {
		t.Fatalf("etcd is written again: %s, %v", again, err)
	}
	must(t, Update(second, set.AccessFile())) // as in a revert
	if text := read(t, second, access.AuthorizationPath); !bytes.Contains(text, []byte("alice")) {
		t.Errorf("alice is not denied:\n%s", text)
	}
	if bytes.Equal(read(t, second, layout.AdminConf), admin) || !HasReissuedAdmin(second, admin) {
		t.Error("admin.conf was not issued again")
	}
	if HasReissuedAdmin(second, bytes.Replace(admin, []byte("192.0.2.1"), []byte("192.0.2.2"), 1)) {
		t.Error("a new endpoint is no difference")
	}
}

func TestLostListGivesNothingBack(t *testing.T) {
	set := newKeys(t)
	m, _ := controlPlane(t, set)
	must(t, Update(m, access.List{}.Revoke("alice", time.Now()).Encode(set.AccessKeys())))
	for _, damage := range []string{"", "{"} {
		must(t, os.WriteFile(m.Path(access.ListPath), []byte(damage), 0o600))
		if err := Enforce(m); err == nil || !bytes.Contains(read(t, m, access.AuthorizationPath), []byte("alice")) {
			t.Errorf("with the list %q, alice is no longer denied: %v", damage, err)
		}
	}
}

// A thief of the old keys can write to etcd until the rotation ends. Nothing that it writes counts once that has begun.
func TestOldCAAddsNothing(t *testing.T) {
	set := newKeys(t)
	m, _ := controlPlane(t, set)
	_, grant, err := pki.IssueUser(pki.User{Name: "mallory"}, "ecdsa-p256", time.Hour, time.Now())
	must(t, err)
	stolen, forged := set.AccessKeys(), access.List{Grants: []access.Grant{grant}}.Revoke("alice", time.Now())
	_, err = exchange(m, forged.Encode(stolen))
	if err != nil || len(pki.FindCertificates(read(t, m, access.ClientCAPath))) != 2 {
		t.Fatalf("the grant does not work at first: %v", err)
	}
	must(t, set.BeginRotation(pki.Keys(), settings, time.Now()))
	must(t, os.WriteFile(m.Path(pki.KeyringPath), set.Keyring(), 0o600))
	for _, shared := range [][]byte{forged.Revoke("bob", time.Now()).Encode(stolen), []byte(`{"format": 2}`)} {
		replacement, err := exchange(m, shared)
		must(t, err)
		_, err = exchange(m, replacement)
		must(t, err)
		denied := read(t, m, access.AuthorizationPath)
		if replacement == nil || len(pki.FindCertificates(read(t, m, access.ClientCAPath))) != 1 ||
			!bytes.Contains(denied, []byte("alice")) || bytes.Contains(denied, []byte("bob")) {
			t.Errorf("etcd gets %s, and the API server denies\n%s", replacement, denied)
		}
	}
}
