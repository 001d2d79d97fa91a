package pki

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	certutil "k8s.io/client-go/util/cert"
	"log/slog"
	"net/netip"

	"github.com/cloudflare/cfssl/helpers"
)

// KeyPair is a certificate and its private key, both in PEM. For the service account key, Cert is the public key.
// Printing or logging a KeyPair shows a hash of the certificate and never the key.
type KeyPair struct {
	Cert []byte
	Key  []byte
}

// Format implements [fmt.Formatter]. It writes a hash of the certificate and never the key.
func (k KeyPair) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, k.redacted()) }

// LogValue implements [slog.LogValuer]. It returns a hash of the certificate and never the key.
func (k KeyPair) LogValue() slog.Value { return slog.StringValue(k.redacted()) }

// MarshalJSON always returns an error, so that no key ends up in a plan, an event or a report.
func (k KeyPair) MarshalJSON() ([]byte, error) {
	return nil, errors.New("a key pair is not to be written as JSON")
}

func (k KeyPair) redacted() string {
	return "KeyPair(certificate " + fingerprint(k.Cert) + ", key redacted)"
}

// Secret is a byte string that is redacted when it is printed or logged.
type Secret []byte

// Format implements [fmt.Formatter]. It writes only the length.
func (s Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, s.redacted()) }

// LogValue implements [slog.LogValuer]. It returns only the length.
func (s Secret) LogValue() slog.Value { return slog.StringValue(s.redacted()) }

// MarshalJSON always returns an error, so that no secret ends up in a plan, an event or a report.
func (s Secret) MarshalJSON() ([]byte, error) {
	return nil, errors.New("a secret is not to be written as JSON")
}

func (s Secret) redacted() string { return fmt.Sprintf("Secret(%d bytes)", len(s)) }

func fingerprint(b []byte) string {
	if len(b) == 0 {
		return "absent"
	}
	sum := sha256.Sum256(b)
	return "sha256:" + hex.EncodeToString(sum[:8])
}

// parse returns the certificate after checking that Key is its private key.
func (k KeyPair) parse() (*x509.Certificate, error) {
	pair, err := tls.X509KeyPair(k.Cert, k.Key)
	if err != nil {
		return nil, err
	}
	return pair.Leaf, nil
}

// certificate returns the first certificate in Cert. It does not need Key.
func (k KeyPair) certificate() (*x509.Certificate, error) {
	certs, err := certutil.ParseCertsPEM(k.Cert)
	if err != nil {
		return nil, err
	}
	return certs[0], nil
}

// Address returns the first IP address in the certificate that is not a loopback address. It returns an error if there
// is none.
func (k KeyPair) Address() (netip.Addr, error) {
	cert, err := k.certificate()
	if err != nil {
		return netip.Addr{}, err
	}
	for _, ip := range cert.IPAddresses {
		if a, ok := netip.AddrFromSlice(ip); ok && !a.IsLoopback() {
			return a.Unmap(), nil
		}
	}
	return netip.Addr{}, fmt.Errorf("the certificate of %s bears no address", cert.Subject.CommonName)
}

// signer returns certificate and private key.
func (k KeyPair) signer() (*x509.Certificate, crypto.Signer, error) {
	cert, err := k.parse()
	if err != nil {
		return nil, nil, err
	}
	key, err := helpers.ParsePrivateKeyPEM(k.Key)
	if err != nil {
		return nil, nil, err
	}
	return cert, key, nil
}

// checkPublicKey is nil when the pair is a private key and its bare public key.
func (k KeyPair) checkPublicKey() error {
	key, err := helpers.ParsePrivateKeyPEM(k.Key)
	if err != nil {
		return fmt.Errorf("private key: %w", err)
	}
	want, err := publicPEM(key)
	if err != nil {
		return err
	}
	if !bytes.Equal(bytes.TrimSpace(want), bytes.TrimSpace(k.Cert)) {
		return errors.New("public key and private key do not belong together")
	}
	return nil
}

func publicPEM(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), nil
}
