package archive

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/needtest"
)

// TestKeysOfEachKind: what is sealed to an age, a hybrid or an SSH key opens with the file of its private half.
func TestKeysOfEachKind(t *testing.T) {
	x25519, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	_, ed, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	for name, pair := range map[string]struct{ recipient, identity, shown string }{
		"x25519":  {x25519.Recipient().String(), "# created: today\n" + x25519.String() + "\n", "age1"},
		"hybrid":  {hybrid.Recipient().String(), hybrid.String(), "age1pq"},
		"ed25519": {public(t, ed.Public()), private(t, ed), "ssh-ed25519 SHA256:"},
		"rsa":     {public(t, rsaKey.Public()), private(t, rsaKey), "ssh-rsa SHA256:"},
	} {
		t.Run(name, func(t *testing.T) {
			recipients, err := ParseRecipients("# to whom\n\n" + pair.recipient + "\n")
			if err != nil || len(recipients) != 1 || !strings.HasPrefix(recipients[0].String(), pair.shown) {
				t.Fatalf("%v, %v", recipients, err)
			}
			path := filepath.Join(t.TempDir(), "key")
			if err := os.WriteFile(path, []byte(pair.identity), 0o600); err != nil {
				t.Fatal(err)
			}
			identities, err := ReadIdentities(path)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := open(t, write(t, contents(t, recipients...))).Unlock(identities...); err != nil {
				t.Error(err)
			}
		})
	}
}

func public(t *testing.T, key any) string {
	t.Helper()
	p, err := ssh.NewPublicKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return string(ssh.MarshalAuthorizedKey(p))
}

func private(t *testing.T, key any) string {
	t.Helper()
	b, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(b))
}

// TestWrongKeysAreTold, and never quoted: a private key where a public one belongs is a mistake that must stay a small one.
func TestWrongKeysAreTold(t *testing.T) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		key.String():                            "this is an identity, a private key",
		"age1nonsense":                          "no sound recipient",
		"ssh-ed25519 AAAA":                      "recipient \"ssh-ed25519 AAAA\"",
		"github.com/somebody":                   "expected age1",
		"age1aaa\nthis is a secret of somebody": "line 2",
	} {
		_, err := ParseRecipients(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), key.String()) {
			t.Errorf("%q: %v", text, err)
		}
	}
	_, ed, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	locked, err := ssh.MarshalPrivateKeyWithPassphrase(ed, "", []byte("passphrase"))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		string(pem.EncodeToMemory(locked)): "has a passphrase",
		"-----BEGIN PRIVATE KEY-----\nx":   "not a readable SSH key",
		"password1":                        "expected lines AGE-SECRET-KEY-1",
		"":                                 "expected lines AGE-SECRET-KEY-1",
	} {
		path := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadIdentities(path); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "password1") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// authorities are keys of each kind that a cluster's authority can have.
func authorities(t *testing.T) map[string]crypto.Signer {
	t.Helper()
	curve, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	long, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return map[string]crypto.Signer{"ecdsa": curve, "rsa": long, "ed25519": signer()}
}

// TestSigned: who signed an archive is known by the hash of the key, and openssl says the same of it.
func TestSigned(t *testing.T) {
	_, recipient := identity(t)
	for name, key := range authorities(t) {
		c := contents(t, recipient)
		c.Signer = key
		path := write(t, c)
		der, err := x509.MarshalPKIXPublicKey(key.Public())
		if err != nil {
			t.Fatal(err)
		}
		if got := open(t, path).Manifest().SignedBy(); got != "sha256:"+hexSum(der) {
			t.Errorf("%s: signed by %q", name, got)
		}
		if name == "ed25519" {
			continue // openssl takes another command for it
		}
		t.Run("openssl "+name, func(t *testing.T) {
			needtest.Program(t, "openssl", "openssl")
			dir := t.TempDir()
			public := filepath.Join(dir, "ca.pub")
			if err := os.WriteFile(public, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), 0o600); err != nil {
				t.Fatal(err)
			}
			for _, command := range [][]string{
				{"tar", "-C", dir, "-xf", path}, {"openssl", "dgst", "-sha256", "-verify", public, "-signature", filepath.Join(dir, "signature"), filepath.Join(dir, "manifest.json")},
			} {
				if said, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
					t.Errorf("%s: %v: %s", name, err, said)
				}
			}
		})
	}
}

// forged is the archive at path with one entry of another, or other text in one, and with the sum that then belongs there.
func forged(t *testing.T, path string, change func(body []byte) []byte) (*Archive, error) {
	t.Helper()
	whole := bytesOf(t, path)
	b := resum(t, change(whole[:len(whole)-TrailerSize]))
	return read("a", bytes.NewReader(b), int64(len(b)))
}

// entryAt is where the entry of that name stands in an archive, with its header.
func entryAt(body []byte, name string) (from, to int) {
	from = bytes.Index(body, append([]byte(name), 0))
	to = len(body)
	for _, next := range []string{manifestEntry, signatureEntry, specEntry + encrypted, secretsEntry, snapshotEntry + encrypted} {
		if at := bytes.Index(body, append([]byte(next), 0)); at > from && at < to {
			to = at
		}
	}
	return from, to
}

// TestForged: whatever is put into a signed archive in the place of something else, by one who has no key of the authority, is noticed without a key; he can only sign with a
// key of his own.
func TestForged(t *testing.T) {
	_, recipient := identity(t)
	one, two := contents(t, recipient), contents(t, recipient)
	two.Snapshot, two.Manifest.Etcd.Revision = snapshotOf(database(4)), 9000
	two.Spec = append([]byte("# the attacker's recipients\n"), two.Spec...)
	a, other := write(t, one), bytesOf(t, write(t, two))
	other = other[:len(other)-TrailerSize]
	for _, name := range []string{manifestEntry, signatureEntry, specEntry + encrypted, secretsEntry, snapshotEntry + encrypted} {
		_, err := forged(t, a, func(body []byte) []byte {
			from, to := entryAt(body, name)
			his, end := entryAt(other, name)
			return bytes.Join([][]byte{body[:from], other[his:end], body[to:]}, nil)
		})
		if damaged := new(DamagedError); !errors.As(err, &damaged) {
			t.Errorf("%s of another backup: %v", name, err)
		}
	}
	if _, err := forged(t, a, func(body []byte) []byte {
		return bytes.Replace(body, []byte(`"revision": 8123`), []byte(`"revision": 8124`), 1)
	}); err == nil || !strings.Contains(err.Error(), "somebody changed it") {
		t.Errorf("another revision: %v", err)
	}
	own := one
	own.Signer = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, ed25519.SeedSize))
	if open(t, write(t, own)).Manifest().SignedBy() == open(t, a).Manifest().SignedBy() {
		t.Error("two keys have one hash")
	}
}
