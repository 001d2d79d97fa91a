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

// controlPlane returns a machine with the files that an apply writes, and its admin.conf.
func controlPlane(t *testing.T) (machine.Machine, []byte) {
	t.Helper()
	m := machine.Machine{Root: t.TempDir()}
	set, err := pki.Create(&config.Cluster{PKI: config.PKI{Algorithm: "ecdsa-p256", Lifetime: time.Hour, CALifetime: 48 * time.Hour}}, time.Now())
	must(t, err)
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
	must(t, Update(m, access.List{}))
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
	first, _ := controlPlane(t)
	second, admin := controlPlane(t)
	if shared, err := exchange(first, nil); shared != nil || err != nil {
		t.Fatalf("an empty list is written to etcd: %s, %v", shared, err)
	}
	must(t, Update(first, access.List{}.Revoke("alice", time.Now()).RevokeAdmin(time.Now())))
	shared, err := exchange(first, access.List{}.Encode()) // as after a restore
	must(t, err)
	if again, err := exchange(second, shared); again != nil || err != nil {
		t.Fatalf("etcd is written again: %s, %v", again, err)
	}
	must(t, Update(second, access.List{})) // as in a revert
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
	m, _ := controlPlane(t)
	must(t, Update(m, access.List{}.Revoke("alice", time.Now())))
	for _, damage := range []string{"", "{"} {
		must(t, os.WriteFile(m.Path(access.ListPath), []byte(damage), 0o600))
		if err := Enforce(m); err == nil || !bytes.Contains(read(t, m, access.AuthorizationPath), []byte("alice")) {
			t.Errorf("with the list %q, alice is no longer denied: %v", damage, err)
		}
	}
}
