package pki

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/textfile"
)

// ErrRotating says that a rotation must finish first.
var ErrRotating = errors.New("a rotation is unfinished")

// Extend signs the three CAs again with their own keys, so that they are valid for lifetime from now. All certificates
// that they have signed stay valid. It also works for a CA that has expired, and never shortens one. The new certificates
// may sign a successor.
//
// Only its issuer can extend an intermediate CA. signed has such new certificates, in PEM; it may be nil. Extend refuses
// if an intermediate CA ends too early and signed has none for it. It also refuses during a rotation, unless a CA has
// expired: the rotation cannot go on then.
//
// Extend reports whether a CA has changed. On error the Set is unchanged.
func (s *Set) Extend(lifetime time.Duration, signed []byte, now time.Time) (bool, error) {
	if s.history.Phase != NotRotating && !now.After(s.CAsEnd()) {
		return false, ErrRotating
	}
	given, extended := FindCertificates(textfile.SplitPEM(signed)), map[string]KeyPair{}
	usesSigned := false
	for _, a := range Authorities() {
		own := s.authorities[a.Name]
		cert, key, err := own.signer()
		if err != nil {
			return false, fmt.Errorf("the %s CA: %w", a.Name, err)
		}
		var text []byte
		switch at := slices.IndexFunc(given, func(c *x509.Certificate) bool { return isSameCA(c, cert) }); {
		case at >= 0:
			usesSigned = true
			text, err = checkSigned(a, given[at], cert, findIssuer(cert, slices.Concat(FindCertificates(own.Cert), given)), now)
		case now.Add(lifetime - lifetime/100).Before(cert.NotAfter):
			// Less than a hundredth is not worth a restart. So a command that was killed does not extend twice.
		case !isSelfSigned(cert):
			err = intermediateError(a, cert, now)
		default:
			if cert.MaxPathLenZero {
				cert.MaxPathLen, cert.MaxPathLenZero = -1, false
			}
			cert.NotAfter = now.Add(lifetime)
			text, err = signCA(cert, cert, key)
		}
		if err != nil {
			return false, err
		}
		if text != nil {
			extended[a.Name] = own.withCertificate(text, given)
		}
	}
	if signed != nil && !usesSigned {
		return false, exit.New(exit.Input, "the file of --signed has no certificate with the key and the subject of one of the cluster's CAs",
			"give a file in PEM that the issuer has made from the CA's present certificate; nothing was changed")
	}
	if len(extended) == 0 {
		return false, nil
	}
	if s.history.Phase != NotRotating {
		now = s.history.Since // the phase goes on
	}
	s.enter(s.history.Phase, now)
	maps.Copy(s.authorities, extended)
	return true, nil
}

func isSameCA(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo) && bytes.Equal(a.RawSubject, b.RawSubject)
}

// withCertificate returns kp with text in the place of its first certificate. An intermediate CA gets its issuers from
// more, or else keeps them.
func (kp KeyPair) withCertificate(text []byte, more []*x509.Certificate) KeyPair {
	_, others := pem.Decode(kp.Cert)
	if isIntermediate(text) {
		others = encodeCertificates(pathOf(FindCertificates(text)[0], slices.Concat(more, FindCertificates(others)))[1:])
	}
	return KeyPair{Cert: slices.Concat(text, others), Key: kp.Key}
}

// checkSigned returns next in PEM if it can replace the certificate old of a, and nil if it is old itself. issuer
// has signed old; it is nil if its certificate is not known.
func checkSigned(a Authority, next, old, issuer *x509.Certificate, now time.Time) ([]byte, error) {
	var fault string
	switch {
	case next.Equal(old):
		return nil, nil
	case isSelfSigned(next) && !isSelfSigned(old):
		fault = "is self-signed, and the present one has an issuer"
	case issuer != nil && bytes.Equal(next.RawIssuer, issuer.RawSubject) && next.CheckSignatureFrom(issuer) != nil:
		fault = "does not have a valid signature of its issuer"
	case !maySign(next):
		fault = "may not sign certificates"
	case !bytes.Equal(next.SubjectKeyId, old.SubjectKeyId) && len(old.SubjectKeyId) > 0:
		fault = "has another subject key identifier, so existing certificates would not match it"
	case now.Before(next.NotBefore) || now.After(next.NotAfter):
		fault = "is not valid now"
	case !next.NotAfter.After(old.NotAfter):
		fault = "does not end later than the present one"
	default:
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: next.Raw}), nil
	}
	return nil, exit.New(exit.Input, fmt.Sprintf("the certificate for the %s CA in the file of --signed %s", a.Name, fault),
		"ask the issuer for another one; nothing was changed")
}

// intermediateError returns the refusal to extend the intermediate CA a. It names a rotation only if one can begin.
func intermediateError(a Authority, cert *x509.Certificate, now time.Time) error {
	remedy := "have that CA sign it again with the same subject, key and key identifier, and name the result in ca_certificate or with --signed FILE"
	if now.Before(cert.NotAfter) {
		remedy += ". Or replace it: `slipway certs rotate " + string(a.Key()) + "`"
	}
	return exit.New(exit.Input, fmt.Sprintf("the %s CA is signed by %.100q, and only that CA can extend it, so nothing was changed",
		a.Name, cert.Issuer.String()), remedy)
}

// CAsEnd returns the time at which the first of the three CAs expires.
func (s *Set) CAsEnd() (end time.Time) {
	for _, kp := range s.authorities {
		if cert, err := kp.certificate(); err == nil && (end.IsZero() || cert.NotAfter.Before(end)) {
			end = cert.NotAfter
		}
	}
	return end
}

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

// anchorEntry follows the name of an intermediate CA in an [Extension], for the certificate that workers trust.
const anchorEntry = "-anchor"

// Extension returns the CA certificates of s, for [Set.AdoptExtension] on other machines. It holds no secret.
func (s *Set) Extension() (Extension, error) {
	e := Extension{Serial: s.Serial(), Time: s.history.Since, CAs: map[string]string{}, Signatures: map[string][]byte{}}
	entries := maps.Clone(s.authorities)
	for _, name := range s.Intermediates([]Key{KeyKubernetesCA}) {
		entries[name+anchorEntry] = s.CA(name)
	}
	for name, kp := range entries {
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
		entry := name
		if !hasKeys && e.CAs[name+anchorEntry] != "" {
			entry += anchorEntry
		}
		offered := []byte(e.CAs[entry])
		text, err := longerCA(own, offered, e.Signatures[entry])
		if err != nil {
			return false, fmt.Errorf("the %s CA: %w", name, err)
		}
		if text != nil {
			longer[name] = own.withCertificate(text, FindCertificates(offered))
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
