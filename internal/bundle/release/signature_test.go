package release

import (
	"crypto/ed25519"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/needtest"
)

// keyFile is a new private key, in a file.
func keyFile(t *testing.T, passphrase string) string {
	t.Helper()
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	block, err := ssh.MarshalPrivateKey(private, "")
	if passphrase != "" {
		block, err = ssh.MarshalPrivateKeyWithPassphrase(private, "", []byte(passphrase))
	}
	if err != nil {
		t.Fatal(err)
	}
	return write(t, "key", pem.EncodeToMemory(block))
}

func write(t *testing.T, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func newSigner(t *testing.T) *Signer {
	t.Helper()
	s, err := ReadSigner(keyFile(t, ""), false)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestReadSigner(t *testing.T) {
	t.Setenv("SSH_AUTH_SOCK", filepath.Join(t.TempDir(), "none"))
	public := write(t, "key.pub", ssh.MarshalAuthorizedKey(newSigner(t).public))
	for name, test := range map[string]struct {
		path     string
		unsigned bool
		fails    string
	}{
		"private key":                     {keyFile(t, ""), false, ""},
		"key with a passphrase":           {keyFile(t, "secret"), false, "ssh-add"},
		"key with a passphrase, unsigned": {keyFile(t, "secret"), true, ""},
		"public key":                      {public, false, "ssh-add"},
		"public key, unsigned":            {public, true, ""},
		"something else than a key":       {write(t, "text", []byte("hello")), true, "expected an OpenSSH key"},
	} {
		s, err := ReadSigner(test.path, test.unsigned)
		if test.fails == "" && (err != nil || !strings.HasPrefix(s.Fingerprint(), "SHA256:")) {
			t.Errorf("%s: %v", name, err)
		}
		if test.fails != "" && (err == nil || !strings.Contains(err.Error(), test.fails)) {
			t.Errorf("%s: %v, want %q", name, err, test.fails)
		}
	}
}

func TestSignedBy(t *testing.T) {
	signer := newSigner(t)
	signature, err := signer.Sign("file", []byte("hello"))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := VerifySignature("file", []byte("hello"), signature); err != nil || got != signer.Fingerprint() {
		t.Errorf("%q, %v, want %q", got, err, signer.Fingerprint())
	}
	for name, test := range map[string]struct{ namespace, message, signature string }{
		"other contents":  {"file", "hello!", string(signature)},
		"another purpose": {"bundle", "hello", string(signature)},
		"no signature":    {"file", "hello", "hello"},
		"a cut one":       {"file", "hello", string(signature[:len(signature)/2])},
		"nothing":         {"file", "hello", ""},
	} {
		if _, err := VerifySignature(test.namespace, []byte(test.message), []byte(test.signature)); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

// TestUsersCanVerify does what the manual tells them to do.
func TestUsersCanVerify(t *testing.T) {
	program := needtest.Program(t, "ssh-keygen", "openssh-client")
	signer := newSigner(t)
	signature, err := signer.Sign("file", []byte("hello"))
	if err != nil {
		t.Fatal(err)
	}
	signers := write(t, "signers", []byte("slipway "+string(ssh.MarshalAuthorizedKey(signer.public))))
	cmd := exec.Command(program, "-Y", "verify", "-f", signers, "-I", "slipway", "-n", "file", "-s", write(t, "sig", signature))
	cmd.Stdin = strings.NewReader("hello")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestKey(t *testing.T) {
	if got, err := KeyFingerprint(); got != "" || err != nil {
		t.Errorf("a program that was built locally has the key %q, %v", got, err)
	}
	signer := newSigner(t)
	key = signer.EncodedPublicKey()
	defer func() { key = "" }()
	if got, err := KeyFingerprint(); err != nil || got != signer.Fingerprint() {
		t.Errorf("%q, %v", got, err)
	}
}
