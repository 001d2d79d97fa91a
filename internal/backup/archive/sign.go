package archive

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
)

// maxSignature limits the size of a signature, in bytes.
const maxSignature = 2 * block

// SignedBy returns the hash of the public key that signed the archive, in the form of pki.Set.CAHash. The key comes from
// the archive itself, so the caller must compare the hash with a trusted one.
func (m Manifest) SignedBy() string { return "sha256:" + hexSum(m.Signer) }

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
