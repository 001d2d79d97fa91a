package pki

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"regexp"
	"slices"

	"github.com/cloudflare/cfssl/csr"
	"github.com/cloudflare/cfssl/helpers"
	certutil "k8s.io/client-go/util/cert"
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

// keyRequest turns the spec's name of an algorithm into cfssl's.
func keyRequest(algorithm string) (*csr.KeyRequest, error) {
	switch algorithm {
	case "ecdsa-p256":
		return &csr.KeyRequest{A: "ecdsa", S: 256}, nil
	case "rsa-2048":
		return &csr.KeyRequest{A: "rsa", S: 2048}, nil
	case "rsa-3072":
		return &csr.KeyRequest{A: "rsa", S: 3072}, nil
	case "rsa-4096":
		return &csr.KeyRequest{A: "rsa", S: 4096}, nil
	}
	return nil, fmt.Errorf("key algorithm %q is unknown: use ecdsa-p256, rsa-2048, rsa-3072 or rsa-4096", algorithm)
}

// algorithm names the kind of key that cert is for, in the spec's words where it has them.
func algorithm(cert *x509.Certificate) string {
	switch key := cert.PublicKey.(type) {
	case *ecdsa.PublicKey:
		return fmt.Sprintf("ecdsa-p%d", key.Curve.Params().BitSize)
	case *rsa.PublicKey:
		return fmt.Sprintf("rsa-%d", key.N.BitLen())
	}
	return cert.PublicKeyAlgorithm.String()
}

// encodedPEM matches PEM in base64, as a kubeconfig embeds it. "LS0tLS1CRUdJTi" is "-----BEGIN".
var encodedPEM = regexp.MustCompile(`LS0tLS1CRUdJTi[A-Za-z0-9+/]+=*`)

// FindCertificates returns the certificates that text holds in PEM, also if that is encoded in base64. It skips what does
// not parse.
func FindCertificates(text []byte) (found []*x509.Certificate) {
	texts := [][]byte{text}
	for _, encoded := range encodedPEM.FindAll(text, -1) {
		if decoded, err := base64.StdEncoding.AppendDecode(nil, encoded); err == nil {
			texts = append(texts, decoded)
		}
	}
	for _, text := range texts {
		if certs, err := certutil.ParseCertsPEM(text); err == nil {
			found = append(found, certs...)
		}
	}
	return found
}

// SharesKey reports whether cert has the public key of one of others. An extended CA shares its key with its former
// certificate.
func SharesKey(cert *x509.Certificate, others []*x509.Certificate) bool {
	return slices.ContainsFunc(others, func(other *x509.Certificate) bool {
		return bytes.Equal(other.RawSubjectPublicKeyInfo, cert.RawSubjectPublicKeyInfo)
	})
}
