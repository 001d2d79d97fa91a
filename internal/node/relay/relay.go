// Package relay transfers files between the machines of a cluster, so that the operator uploads them only once. A
// receiver checks each file against the digest that it got from the operator.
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
	// Port is the TCP port of a relay server. If it is taken, the server uses a random one.
	Port  = layout.RelayPort
	chunk = 1 << 20
)

// Keys holds the credentials with which both ends of a relay connection authenticate. They are generated for one
// command.
type Keys struct {
	Cert  []byte             `json:"cert"` // DER
	Key   ed25519.PrivateKey `json:"key"`
	Token string             `json:"token"` // for a machine that has no slipway binary to speak TLS with
}

const serverName = "slipway-relay"

// NewKeys generates a self-signed certificate, its key and a token. The certificate is valid from a day ago for eight
// days, because the machines' clocks are not checked yet.
func NewKeys() (Keys, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return Keys{}, err
	}
	own := &x509.Certificate{
		DNSNames: []string{serverName}, NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(0, 0, 7),
	}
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
		MinVersion: tls.VersionTLS13, ServerName: serverName, RootCAs: pool, ClientCAs: pool,
		ClientAuth:   tls.RequireAndVerifyClientCert,
		Certificates: []tls.Certificate{{Certificate: [][]byte{k.Cert}, PrivateKey: k.Key}},
	}, nil
}
