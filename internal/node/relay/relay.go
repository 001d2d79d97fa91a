// Package relay moves files from one machine of a cluster to another, so that the operator has to upload them only once.
// The receiver trusts nothing but the digests that the operator has told it.
package relay

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
)

const (
	// Port is where a machine serves, unless that is taken.
	Port = layout.RelayPort
	// A sender that needs longer than silence for one chunk is given up.
	silence = 3 * time.Second
	chunk   = 1 << 20
)

// Keys are made for one run. Both ends of a connection prove that they have them.
type Keys struct {
	Cert  []byte             `json:"cert"` // DER
	Key   ed25519.PrivateKey `json:"key"`
	Token string             `json:"token"` // for a machine that has no program yet to speak TLS
}

const serverName = "slipway-relay"

// NewKeys makes some. Their dates are wide, since nobody has checked the machines' clocks yet.
func NewKeys() (Keys, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return Keys{}, err
	}
	own := &x509.Certificate{DNSNames: []string{serverName}, NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(0, 0, 7)}
	cert, err := x509.CreateCertificate(rand.Reader, own, own, public, private)
	return Keys{cert, private, rand.Text()}, err
}

func (k Keys) config() (*tls.Config, error) {
	cert, err := x509.ParseCertificate(k.Cert)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	pool.AddCert(cert)
	return &tls.Config{
		MinVersion: tls.VersionTLS13, ServerName: serverName, RootCAs: pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
		Certificates: []tls.Certificate{{Certificate: [][]byte{k.Cert}, PrivateKey: k.Key}},
	}, nil
}
