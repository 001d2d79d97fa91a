package join

import (
	"fmt"
	"time"
)

// Ticket holds the arguments and secrets that a machine passes to slipway join.
type Ticket struct {
	Token    string    `json:"token"`
	Expires  time.Time `json:"expires,omitzero"`
	Endpoint string    `json:"endpoint"`
	CAHash   string    `json:"caHash"`

	TrustedBundles []string `json:"trustedBundles,omitempty"` // from the operator, never from the API

	CertificateKey string `json:"certificateKey,omitempty"` // for control planes; valid for two hours
}

// Command returns the slipway join command for t, as several lines for a POSIX shell. The last line must not be
// indented. The secrets are in a here-document, because a pipe from echo would expose them in the arguments of a
// leading sudo.
func (t Ticket) Command() string {
	flags, secrets := "--token-file -", t.Token
	if t.CertificateKey != "" {
		flags += " --control-plane --certificate-key-file -"
		secrets += "\n" + t.CertificateKey
	}
	for _, name := range t.TrustedBundles {
		flags += " --trust-bundle=" + name
	}
	return fmt.Sprintf("slipway join %s --ca-hash %s %s <<EOF\n%s\nEOF", t.Endpoint, t.CAHash, flags, secrets)
}

// ForWorker returns a copy of t for joining a worker: it lacks the certificate key.
func (t Ticket) ForWorker() Ticket {
	t.CertificateKey = ""
	return t
}
