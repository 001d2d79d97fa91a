package facts

import "github.com/slipway/slipway/internal/node/machine"

// caBundle returns the path of the system's CA certificates, or "" if there are none. It looks where Go does.
// https://github.com/golang/go/blob/go1.26.0/src/crypto/x509/root_linux.go
func caBundle(m machine.Machine) string {
	for _, path := range []string{
		"/etc/ssl/certs/ca-certificates.crt",
		"/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem",
		"/etc/pki/tls/cacert.pem",
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
		"/etc/ssl/cert.pem",
	} {
		if m.FirstLine(path) != "" {
			return path
		}
	}
	return ""
}
