package pki

import (
	"crypto/rand"
	"crypto/x509"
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
