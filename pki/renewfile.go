package pki

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrOtherCA says that a certificate is about to expire, and cannot be renewed because another CA has signed it.
var ErrOtherCA = errors.New("another CA has signed it: slipway apply replaces it")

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
		return nil, nil, fmt.Errorf("it expired on %s: if the clock is right, run slipway certs extend",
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
