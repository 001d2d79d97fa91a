package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"regexp"
	"slices"

	certutil "k8s.io/client-go/util/cert"
)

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
