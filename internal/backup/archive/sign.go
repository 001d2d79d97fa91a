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

// mostSignature is more than any key's signature has, in bytes.
const mostSignature = 2 * block

// SignedBy is the hash of the public key that signed the archive, "sha256:" and hex, as pki.Set.CAHash gives that of a cluster's authority; ""
// where nobody did. A Manifest that was read from a file bears the signature of that key. The key stands in the archive itself, so that the
// signature proves nothing until somebody compares the hash with one from elsewhere.
func (m Manifest) SignedBy() string {
	if len(m.Signer) == 0 {
		return ""
	}
	return "sha256:" + hexSum(m.Signer)
}

// sign is the signature over the bytes of manifest.json. The key is that of an authority, which signs certificates, too: those begin with
// 0x30, a manifest with a brace, so that the one never passes for the other.
func sign(manifest []byte, key crypto.Signer) ([]byte, error) {
	hash := crypto.SHA256
	if _, whole := key.Public().(ed25519.PublicKey); whole { // which hashes by itself
		hash = 0
	}
	return crypto.SignMessage(key, rand.Reader, manifest, hash)
}

// checkSignature is nil where the key that m names has signed text, which m was read from.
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
