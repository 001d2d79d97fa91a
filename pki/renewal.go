package pki

import (
	"crypto/x509"
	"time"
)

// renewal is the longest time before its expiry at which a certificate is renewed. A short-lived certificate is renewed
// when a third of its lifetime is left.
const renewal = 30 * 24 * time.Hour

// renewed returns the time from which an apply renews cert.
func renewed(cert *x509.Certificate) time.Time {
	return cert.NotAfter.Add(-min(cert.NotAfter.Sub(cert.NotBefore)/3, renewal))
}

// timeFault finds a certificate that is not valid now, or that ends soon while a new one would last longer.
func timeFault(cert, ca *x509.Certificate, now time.Time) string {
	end := cert.NotAfter.Format(time.DateOnly)
	if now.Before(cert.NotBefore) {
		return "valid only from " + cert.NotBefore.UTC().Format(time.RFC3339)
	}
	if now.After(cert.NotAfter) {
		return "expired on " + end
	}
	if now.After(renewed(cert)) && cert.NotAfter.Before(ca.NotAfter) {
		return "expires on " + end
	}
	return ""
}
