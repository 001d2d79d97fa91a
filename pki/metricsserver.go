package pki

import (
	"crypto/ed25519"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"time"
)

// MetricsServerName is the name under which API servers reach metrics-server.
const MetricsServerName = "metrics-server.kube-system.svc"

// MetricsServer returns the serving certificate of metrics-server, and those that API servers accept from it, in PEM.
//
// The certificate is self-signed, so its key is good for nothing else, and it needs no renewal. It is derived from the
// encryption key: nothing has to be stored, and a rotation replaces it. A Set without that key gives empty results.
func (s *Set) MetricsServer() (serving KeyPair, trusted []byte, _ error) {
	if s == nil || len(s.EncryptionKey) == 0 {
		return KeyPair{}, nil, nil
	}
	for i, key := range s.unretiredEncryptionKeys() {
		pair, err := selfSigned(MetricsServerName, mac(key.Secret, "metrics-server", nil))
		if err != nil {
			return KeyPair{}, nil, err
		}
		if i == 0 {
			serving = pair
		}
		trusted = append(trusted, pair.Cert...)
	}
	return serving, trusted, nil
}

// selfSigned returns a serving certificate for name that never ends. The same seed gives the same bytes, because Ed25519
// signs without randomness.
func selfSigned(name string, seed []byte) (KeyPair, error) {
	key := ed25519.NewKeyFromSeed(seed)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: name},
		DNSNames:     []string{name},
		NotBefore:    time.Unix(0, 0),
		NotAfter:     time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC), // RFC 5280, 4.1.2.5
		KeyUsage:     x509.KeyUsageDigitalSignature,
		ExtKeyUsage:  []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	cert, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	if err != nil {
		return KeyPair{}, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return KeyPair{
		Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		Key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, err
}
