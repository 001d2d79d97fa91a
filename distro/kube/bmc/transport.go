package bmc

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"
)

const maxAnswer = 1 << 20

// client talks to this BMC alone, without a proxy. It trusts only b's CA or fingerprint.
func (b BMC) client() *http.Client {
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM([]byte(b.CA))
	if b.Fingerprint != "" {
		// Certificates from the factory name no address, so the usual check cannot pass. This one replaces it.
		config.InsecureSkipVerify = true
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if Fingerprint(s.PeerCertificates[0]) != b.Fingerprint {
				return &tls.CertificateVerificationError{UnverifiedCertificates: s.PeerCertificates, Err: errors.New("it is not the declared one")}
			}
			return nil
		}
	}
	return &http.Client{Transport: confined{b.Address, &http.Transport{
		DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext, TLSClientConfig: config, TLSHandshakeTimeout: timeout,
		DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer,
	}}}
}

// Fingerprint identifies a certificate: "sha256:" and 64 hexadecimal digits.
func Fingerprint(c *x509.Certificate) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(c.Raw)) }

// confined keeps links and redirects from leading the password elsewhere, and bounds answers.
type confined struct {
	address string
	next    http.RoundTripper
}

func (c confined) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" || r.URL.Host != c.address {
		return nil, &Error{BadAnswer, "the BMC refers to another address"}
	}
	answer, err := c.next.RoundTrip(r)
	if err == nil {
		answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswer)
	}
	return answer, err
}
