package pki

import (
	"bytes"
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
}

// Extension returns the CA certificates of s, for [Set.AdoptExtension] on other machines. It holds no secret.
func (s *Set) Extension() Extension {
	e := Extension{Serial: s.Serial(), Time: s.history.Since, CAs: map[string]string{}}
	for name, kp := range s.authorities {
		e.CAs[name] = string(kp.Cert)
	}
	return e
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
		text, err := longerCA(own, []byte(e.CAs[name]))
		if err != nil {
			return false, fmt.Errorf("the %s CA: %w", name, err)
		}
		if text != nil {
			longer[name] = KeyPair{Cert: text, Key: own.Key}
		}
	}
	s.id = s.ClusterID() // an early release derived it from the CA certificate
	for hasKeys && s.Serial() < e.Serial {
		s.enter(NotRotating, e.Time)
	}
	maps.Copy(s.authorities, longer)
	return hasKeys || len(longer) > 0, nil
}

// longerCA returns the first certificate in text as PEM if it extends own, and nil if it does not last longer.
func longerCA(own KeyPair, text []byte) ([]byte, error) {
	old, err := own.certificate()
	if err != nil {
		return nil, err
	}
	cert, err := KeyPair{Cert: text}.certificate()
	switch {
	case err != nil:
		return nil, err
	case !bytes.Equal(cert.RawSubjectPublicKeyInfo, old.RawSubjectPublicKeyInfo) || !bytes.Equal(cert.RawSubject, old.RawSubject):
		return nil, errors.New("it has another key or subject than this machine's")
	case !cert.NotAfter.After(old.NotAfter):
		return nil, nil
	case !cert.IsCA || !bytes.Equal(cert.RawIssuer, cert.RawSubject) || cert.CheckSignatureFrom(old) != nil:
		return nil, errors.New("it is not signed by its own key")
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}), nil
}
