package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"time"
)

// mostExtensions limits how many extensions a machine catches up with at once.
const mostExtensions = 10000

// Extension is the public result of [Set.Extend]. Machines that joined by hand get it through the API.
type Extension struct {
	Serial int               `json:"serial"` // the [Set.Serial] afterwards
	Time   time.Time         `json:"time"`
	CAs    map[string]string `json:"cas"` // certificates in PEM, by the names of [Authorities]
	// Signatures has, for each certificate, the signature of the CA's own key. That of its issuer could not be checked.
	Signatures map[string][]byte `json:"signatures"`
}

// Extension returns the CA certificates of s, for [Set.AdoptExtension] on other machines. It holds no secret.
func (s *Set) Extension() (Extension, error) {
	e := Extension{Serial: s.Serial(), Time: s.history.Since, CAs: map[string]string{}, Signatures: map[string][]byte{}}
	for name, kp := range s.authorities {
		cert, key, err := kp.signer()
		if err == nil {
			_, hash := extensionAlgorithm(cert)
			e.Signatures[name], err = crypto.SignMessage(key, rand.Reader, extensionMessage(cert), hash)
		}
		if err != nil {
			return Extension{}, fmt.Errorf("the %s CA: %w", name, err)
		}
		e.CAs[name] = string(kp.Cert)
	}
	return e, nil
}

func extensionMessage(cert *x509.Certificate) []byte {
	return append([]byte("slipway extension "), cert.Raw...)
}

// extensionAlgorithm returns how the key of cert signs an [Extension].
func extensionAlgorithm(cert *x509.Certificate) (x509.SignatureAlgorithm, crypto.Hash) {
	switch cert.PublicKeyAlgorithm {
	case x509.RSA:
		return x509.SHA256WithRSA, crypto.SHA256
	case x509.Ed25519:
		return x509.PureEd25519, 0
	default:
		return x509.ECDSAWithSHA256, crypto.SHA256
	}
}

// AdoptExtension replaces the CA certificates of s by those of e that last longer, and reports whether s has changed.
// e need not be trusted: each certificate must have the subject and the public key of the one that it replaces, and a
// signature of that key.
//
// A Set with private keys gets the history that its own calls of [Set.Extend] would have given it, so that
// [Set.Follow] finds all control planes equal. It ignores an e whose serial is not higher. On error the Set is
// unchanged.
func (s *Set) AdoptExtension(e Extension) (bool, error) {
	hasKeys := len(s.authorities[KubernetesCA].Key) > 0
	switch {
	case hasKeys && e.Serial <= s.Serial():
		return false, nil
	case s.history.Phase != NotRotating:
		return false, ErrRotating
	case e.Serial-s.Serial() > mostExtensions:
		return false, fmt.Errorf("its serial %d is implausible", e.Serial)
	}
	longer := map[string]KeyPair{}
	for name, own := range s.authorities {
		text, err := longerCA(own, []byte(e.CAs[name]), e.Signatures[name])
		if err != nil {
			return false, fmt.Errorf("the %s CA: %w", name, err)
		}
		if text != nil {
			longer[name] = own.withCertificate(text)
		}
	}
	for hasKeys && s.Serial() < e.Serial {
		s.enter(NotRotating, e.Time)
	}
	maps.Copy(s.authorities, longer)
	return hasKeys || len(longer) > 0, nil
}

// longerCA returns the first certificate in text as PEM if it extends own, and nil if it does not last longer.
func longerCA(own KeyPair, text, signature []byte) ([]byte, error) {
	old, err := own.certificate()
	if err != nil {
		return nil, err
	}
	algorithm, _ := extensionAlgorithm(old)
	cert, err := KeyPair{Cert: text}.certificate()
	switch {
	case err != nil:
		return nil, err
	case !isSameCA(cert, old):
		return nil, errors.New("it has another key or subject than this machine's")
	case !cert.NotAfter.After(old.NotAfter):
		return nil, nil
	case !cert.IsCA || old.CheckSignature(algorithm, extensionMessage(cert), signature) != nil:
		return nil, errors.New("it is not signed by its own key")
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), nil
}
