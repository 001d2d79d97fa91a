package archive

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"github.com/slipway/slipway/internal/base/secret"
)

func hexSum(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// newEncrypter returns a writer that encrypts into out. The caller must close it.
func newEncrypter(out io.Writer, recipients []Recipient) (io.WriteCloser, error) {
	var keys []age.Recipient
	for _, r := range recipients {
		keys = append(keys, r.key)
	}
	w, err := age.Encrypt(out, keys...)
	if err != nil {
		return nil, fmt.Errorf("encrypt it: %w", err)
	}
	return w, nil
}

func encrypt(text []byte, recipients []Recipient) ([]byte, error) {
	var out bytes.Buffer
	w, err := newEncrypter(&out, recipients)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(text); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// Recipient is an age or SSH public key for which an archive is encrypted.
type Recipient struct {
	name string
	key  age.Recipient
}

// String returns the recipient as the manifest lists it: the whole age key, or the type and fingerprint of an SSH key.
func (r Recipient) String() string { return r.name }

// IsPostQuantum reports whether r is a hybrid key. age does not mix those with others.
func (r Recipient) IsPostQuantum() bool {
	_, is := r.key.(*age.HybridRecipient)
	return is
}

// Identity is the private key of a [Recipient]. It decrypts an archive.
type Identity = age.Identity

// ParseRecipient parses an age recipient (age1…) or an SSH public key (ssh-ed25519 … or ssh-rsa …).
func ParseRecipient(text string) (Recipient, error) {
	text = strings.TrimSpace(text)
	switch {
	case strings.HasPrefix(text, "AGE-SECRET-KEY-"):
		return Recipient{}, errors.New("this is an identity, a private key: give its recipient, the line age1… beside it")
	case strings.HasPrefix(text, "ssh-"):
		key, err := agessh.ParseRecipient(text)
		if err != nil {
			return Recipient{}, fmt.Errorf("recipient %q: %w", shorten(text), err)
		}
		public, _, _, _, err := ssh.ParseAuthorizedKey([]byte(text))
		if err != nil {
			return Recipient{}, fmt.Errorf("recipient %q: %w", shorten(text), err)
		}
		return Recipient{name: public.Type() + " " + ssh.FingerprintSHA256(public), key: key}, nil
	case strings.HasPrefix(text, "age1"):
		keys, err := age.ParseRecipients(strings.NewReader(text))
		if err != nil || len(keys) != 1 {
			return Recipient{}, fmt.Errorf("recipient %q is no sound recipient of age: %w", shorten(text), err)
		}
		return Recipient{name: text, key: keys[0]}, nil
	}
	return Recipient{}, fmt.Errorf("recipient %q: expected age1… or a line of an SSH public key, ssh-ed25519 … or ssh-rsa …", shorten(text))
}

// ParseRecipients parses one recipient per line. It skips empty lines and lines that begin with #.
func ParseRecipients(text string) ([]Recipient, error) {
	var out []Recipient
	var errs []error
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		r, err := ParseRecipient(line)
		if err != nil {
			errs = append(errs, fmt.Errorf("line %d: %w", i+1, err))
		}
		out = append(out, r)
	}
	return out, errors.Join(errs...)
}

// ReadIdentities reads a file of age identities, as age-keygen writes it, or an SSH private key without a passphrase.
// Errors never quote the file's contents.
func ReadIdentities(path string) ([]Identity, error) {
	text, err := secret.ReadAnyMode(path)
	if err != nil {
		return nil, fmt.Errorf("identity %s: %w", path, err)
	}
	if bytes.Contains(text, []byte("PRIVATE KEY-----")) {
		key, err := agessh.ParseIdentity(text)
		var locked *ssh.PassphraseMissingError
		if errors.As(err, &locked) {
			return nil, fmt.Errorf("identity %s has a passphrase: give one without, such as a copy made by ssh-keygen -p", path)
		}
		if err != nil {
			return nil, fmt.Errorf("identity %s: not a readable SSH key of type ed25519 or RSA", path)
		}
		return []Identity{key}, nil
	}
	keys, err := ParseIdentities(text)
	if err != nil {
		return nil, fmt.Errorf("identity %s: %w, or an SSH private key", path, err)
	}
	return keys, nil
}

// ParseIdentities parses age identities, one per line. Errors never quote text.
func ParseIdentities(text []byte) ([]Identity, error) {
	keys, err := age.ParseIdentities(bytes.NewReader(text))
	if err != nil {
		return nil, errors.New("expected lines AGE-SECRET-KEY-1…, as age-keygen writes them")
	}
	return keys, nil
}

// shorten truncates text for an error message, in case it is a secret that was passed by mistake.
func shorten(text string) string {
	const most = 24
	if len(text) > most {
		return text[:most] + "…"
	}
	return text
}

// maxSignature limits the size of a signature, in bytes.
const maxSignature = 2 * block

// SignedBy returns the hash of the public key that signed the archive, in the form of pki.Set.CAHash. The key comes from
// the archive itself, so the caller must compare the hash with a trusted one. It is "" if the archive is unsigned.
func (m Manifest) SignedBy() string {
	if !m.IsSigned() {
		return ""
	}
	return "sha256:" + hexSum(m.Signer)
}

// sign signs manifest.json with the CA key. A certificate begins with 0x30 and a manifest with a brace, so a signature
// of one is never valid for the other.
func sign(manifest []byte, key crypto.Signer) ([]byte, error) {
	hash := crypto.SHA256
	if _, whole := key.Public().(ed25519.PublicKey); whole { // which hashes by itself
		hash = 0
	}
	return crypto.SignMessage(key, rand.Reader, manifest, hash)
}

// checkSignature verifies that the key in m signed text, the encoded form of m.
func (m Manifest) checkSignature(text, signature []byte) error {
	key, err := x509.ParsePKIXPublicKey(m.Signer)
	if err != nil {
		return errors.New("the key that it says to be signed with cannot be read")
	}
	algorithm := x509.UnknownSignatureAlgorithm
	switch key.(type) {
	case *ecdsa.PublicKey:
		algorithm = x509.ECDSAWithSHA256
	case *rsa.PublicKey:
		algorithm = x509.SHA256WithRSA
	case ed25519.PublicKey:
		algorithm = x509.PureEd25519
	}
	if err := (&x509.Certificate{PublicKey: key}).CheckSignature(algorithm, text, signature); err != nil {
		return fmt.Errorf("its signature is not that of its %s: somebody changed it", manifestEntry)
	}
	return nil
}
