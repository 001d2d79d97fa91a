package pki

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// reloadTime is how long a program may go on using a certificate after its file was replaced. client-go reads the
	// file every five minutes: https://github.com/kubernetes/client-go/blob/v0.36.3/transport/cert_rotation.go
	reloadTime = 5*time.Minute + 30*time.Second
	// minRenewalWindow is the least time before its end at which a certificate is due. It leaves one minute for the
	// timer, one for an apply, and then reloadTime.
	minRenewalWindow = reloadTime + 2*time.Minute
)

// renewalWindow returns how long before its end cert is due: a third of its lifetime.
func renewalWindow(cert *x509.Certificate) time.Duration {
	return max(cert.NotAfter.Sub(cert.NotBefore)/3, minRenewalWindow)
}

// dueAt returns the time from which a control plane renews cert.
func dueAt(cert *x509.Certificate) time.Time { return cert.NotAfter.Add(-renewalWindow(cert)) }

// renewed returns the time by which a control plane should have renewed cert. After it, an apply does.
func renewed(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-(renewalWindow(cert) + reloadTime) / 2)
}

// rotatedBy returns the time by which a kubelet should have rotated cert. After it, an apply replaces cert. A kubelet
// begins when 70 to 90 % of the lifetime have passed.
func rotatedBy(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-cert.NotAfter.Sub(cert.NotBefore) / 20)
}

func isValidAt(cert *x509.Certificate, now time.Time) bool {
	return !now.Before(cert.NotBefore) && !now.After(cert.NotAfter)
}

// needsRenewal reports whether cert is not valid now, or whether deadline has passed and ca can sign one that lasts
// longer.
func needsRenewal(cert, ca *x509.Certificate, deadline, now time.Time) bool {
	return !isValidAt(cert, now) || now.After(deadline) && cert.NotAfter.Before(ca.NotAfter)
}

// timeFault returns why an apply must replace cert because of its validity period, or "".
func timeFault(cert, ca *x509.Certificate, now time.Time) string {
	end := cert.NotAfter.Format(time.DateOnly)
	switch {
	case now.Before(cert.NotBefore):
		return "valid only from " + cert.NotBefore.UTC().Format(time.RFC3339)
	case now.After(cert.NotAfter):
		return "expired on " + end
	case needsRenewal(cert, ca, renewed(cert), now):
		return "expires on " + end
	}
	return ""
}

// renew signs the first certificate in chain again, with the same key, names and usages, for lifetime from now but no
// longer than the CA. It returns chain with that certificate replaced.
func (a authoritySigner) renew(chain []byte, lifetime time.Duration, now time.Time) ([]byte, error) {
	cert, rest, err := splitChain(chain)
	if err != nil {
		return nil, err
	}
	cert.SerialNumber, cert.SignatureAlgorithm = nil, x509.UnknownSignatureAlgorithm // CreateCertificate chooses them
	cert.NotBefore, cert.NotAfter = now.Add(-backdate), now.Add(lifetime)
	if cert.NotAfter.After(a.cert.NotAfter) {
		cert.NotAfter = a.cert.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, a.cert, cert.PublicKey, a.key)
	if err != nil {
		return nil, fmt.Errorf("sign the certificate of %s: %w", cert.Subject.CommonName, err)
	}
	return slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), rest), nil
}

// splitChain returns the certificate with which the PEM text chain begins, and the text after it.
func splitChain(chain []byte) (*x509.Certificate, []byte, error) {
	block, rest := pem.Decode(chain)
	if block == nil {
		return nil, nil, errors.New("expected a certificate in PEM")
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	return cert, rest, err
}

// ErrOtherCA says that a certificate is about to expire, and cannot be renewed because another CA has signed it.
var ErrOtherCA = errors.New("another CA has signed it: `slipway apply` replaces it")

// Renewer renews the certificate files of a control plane with one CA.
type Renewer struct {
	CA       KeyPair       // the first certificate signs
	Lifetime time.Duration // of the new certificates
	Now      time.Time
	Force    bool // also renew certificates that are not due
}

// Renewal is the result of [Renewer.Renew].
type Renewal struct {
	Content    []byte // of the new file
	WasInvalid bool   // the former certificate had expired, or was not valid yet
}

// Renew returns the content that replaces file, or nil if its certificate is not due. file is PEM, or a kubeconfig that
// embeds a client certificate. Only the certificate changes: its key and the rest of file stay.
//
// A certificate is due when a third of its lifetime is left. It is also due if it is not valid yet, which repairs a
// renewal by a clock that was ahead. Renew returns an error if the CA is not valid at r.Now.
func (r Renewer) Renew(file []byte) (*Renewal, error) {
	ca, key, err := r.signer()
	if err != nil {
		return nil, err
	}
	chain, replace := chainIn(file)
	cert, _, err := splitChain(chain)
	switch {
	case err != nil:
		return nil, err
	case cert.CheckSignatureFrom(ca) != nil:
		if r.Force || r.Now.After(renewed(cert)) {
			return nil, ErrOtherCA
		}
		return nil, nil
	case !r.Force && !needsRenewal(cert, ca, dueAt(cert), r.Now):
		return nil, nil
	}
	chain, err = authoritySigner{cert: ca, key: key}.renew(chain, r.Lifetime, r.Now)
	if err != nil {
		return nil, err
	}
	return &Renewal{Content: replace(chain), WasInvalid: !isValidAt(cert, r.Now)}, nil
}

// CheckCA returns an error if the CA cannot sign at r.Now. A clock that is far off causes that too.
func (r Renewer) CheckCA() error {
	_, _, err := r.signer()
	return err
}

func (r Renewer) signer() (*x509.Certificate, crypto.Signer, error) {
	ca, key, err := r.CA.signer()
	switch {
	case err != nil:
		return nil, nil, err
	case r.Now.Before(ca.NotBefore):
		return nil, nil, fmt.Errorf("the clock says %s, which is before the CA was made: set the clock",
			r.Now.UTC().Format(time.RFC3339))
	case r.Now.After(ca.NotAfter):
		return nil, nil, fmt.Errorf("it expired on %s: if the clock is right, run `slipway certs extend`",
			ca.NotAfter.Format(time.DateOnly))
	}
	return ca, key, nil
}

// HaveSameKey reports whether the PEM texts a and b begin with certificates for the same key.
func HaveSameKey(a, b []byte) bool {
	first, _, err := splitChain(a)
	second, _, otherErr := splitChain(b)
	return err == nil && otherErr == nil && bytes.Equal(first.RawSubjectPublicKeyInfo, second.RawSubjectPublicKeyInfo)
}

// chainIn returns the PEM certificates in file, which is PEM or a kubeconfig. replace returns file with others in their
// place.
func chainIn(file []byte) (chain []byte, replace func([]byte) []byte) {
	pair, err := embeddedPair(file)
	if err != nil {
		return file, func(other []byte) []byte { return other }
	}
	encode := func(b []byte) []byte { return base64.StdEncoding.AppendEncode(nil, b) }
	return pair.Cert, func(other []byte) []byte { return bytes.Replace(file, encode(pair.Cert), encode(other), 1) }
}

// IsRenewalOf reports whether the file found may stay in the place of the file wanted, because it differs only by
// [Renewer.Renew]. It may not if it is older than wanted and overdue. ca is the certificate of the signing CA, in PEM.
func IsRenewalOf(found, wanted, ca []byte, now time.Time) bool {
	foundChain, _ := chainIn(found)
	wantedChain, replace := chainIn(wanted)
	is, rest, err := splitChain(foundChain)
	want, wantedRest, wantErr := splitChain(wantedChain)
	issuer, _, caErr := splitChain(ca)
	if errors.Join(err, wantErr, caErr) != nil || !bytes.Equal(rest, wantedRest) ||
		!bytes.Equal(found, replace(foundChain)) {
		return false
	}
	same := HaveSameKey(foundChain, wantedChain) && hasSameRole(is, want, issuer) &&
		is.KeyUsage == want.KeyUsage && slices.Equal(hostsOf(is), hostsOf(want))
	newer := is.NotBefore.After(want.NotBefore) && is.NotAfter.After(want.NotAfter) && !now.Before(is.NotBefore)
	return same && (newer || timeFault(is, issuer, now) == "")
}

// IsRotationOf reports whether the certificate and key that a kubelet has in the file found may stay in the place of
// those in seed. They must be for the same purpose and names, signed by ca, and not overdue. All three are PEM.
func IsRotationOf(found, seed, ca []byte, now time.Time) bool {
	is, err := KeyPair{Cert: found, Key: found}.parse()
	want, _, wantErr := splitChain(seed)
	issuer, _, caErr := splitChain(ca)
	if errors.Join(err, wantErr, caErr) != nil {
		return false
	}
	lacksName := slices.ContainsFunc(hostsOf(want), func(name string) bool { return !slices.Contains(hostsOf(is), name) })
	return hasSameRole(is, want, issuer) && !lacksName && !needsRenewal(is, issuer, rotatedBy(is), now)
}

// hasSameRole reports whether cert has the subject and the extended key usages of want, and whether ca has signed it.
func hasSameRole(cert, want, ca *x509.Certificate) bool {
	return cert.Subject.String() == want.Subject.String() && slices.Equal(cert.ExtKeyUsage, want.ExtKeyUsage) &&
		!cert.IsCA && cert.CheckSignatureFrom(ca) == nil
}

// Expiry holds the expiry time of one certificate.
type Expiry struct {
	Node     string    `json:"node,omitempty"` // "" for authorities and shared leaves
	Name     string    `json:"name"`
	NotAfter time.Time `json:"notAfter"`
	CA       bool      `json:"ca,omitempty"`
}

// Expiries returns the expiry time of each certificate in the Set: the CAs first, then the leaves by node, in the order
// of [Leaves]. A certificate that does not parse has a zero time.
func (s *Set) Expiries() []Expiry {
	var out []Expiry
	add := func(node, name string, kp KeyPair, ca bool) {
		e := Expiry{Node: node, Name: name, CA: ca}
		if cert, err := kp.parse(); err == nil {
			e.NotAfter = cert.NotAfter
		}
		out = append(out, e)
	}
	for _, a := range Authorities() {
		if kp, ok := s.authorities[a.Name]; ok {
			add("", a.Name, kp, true)
		}
	}
	for _, node := range s.nodes() {
		for _, l := range Leaves() {
			if kp, ok := s.leaves[node][l.Name]; ok {
				add(node, l.Name, kp, false)
			}
		}
	}
	return out
}

// CANotice returns how long before its end operators are warned of a CA that is valid for lifetime in all: a year, or
// half of a short life.
func CANotice(lifetime time.Duration) time.Duration { return min(365*24*time.Hour, lifetime/2) }

func warningTime(ca *x509.Certificate) time.Time {
	return ca.NotAfter.Add(-CANotice(ca.NotAfter.Sub(ca.NotBefore)))
}

// CAWarningTime returns the time from which operators are warned that one of the CAs ends.
func (s *Set) CAWarningTime() (first time.Time) {
	for _, kp := range s.authorities {
		cert, err := kp.certificate()
		if err != nil {
			continue // every constructor checks the certificates
		}
		if from := warningTime(cert); first.IsZero() || from.Before(first) {
			first = from
		}
	}
	return first
}
