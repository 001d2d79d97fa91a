package node

import (
	"net/netip"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
)

// CertificateReport describes the certificates of one machine. It holds no key.
type CertificateReport struct {
	// Files are the certificates that the machine's programs use, by the path of a PEM file or a kubeconfig.
	Files      map[string]Certificate `json:"files"`
	Unreadable map[string]string      `json:"unreadable,omitempty"` // the error, by path
	Ports      []ServedCertificate    `json:"ports,omitempty"`      // only if [CertificateRequest.Address] is set
	Renewal    *RenewalOutcome        `json:"renewal,omitempty"`    // nil if the timer has never run
	Keyring    *KeyringState          `json:"keyring,omitempty"`    // nil on workers, and if no key has ever changed
}

// CertificateRequest asks for a [CertificateReport].
type CertificateRequest struct {
	// Address is the node's address. If it is set, the machine also connects to its own TLS ports.
	Address netip.Addr `json:"address,omitzero"`
}

// Certificate describes one X.509 certificate.
type Certificate struct {
	// Name is that of a leaf or a CA's key in package pki, such as "apiserver" or "etcd-ca". It is "" for a file of
	// somebody else.
	Name        string    `json:"name,omitempty"`
	Source      string    `json:"source,omitempty"` // the file that a kubeconfig refers to
	CA          bool      `json:"ca,omitempty"`
	Subject     string    `json:"subject"`
	Issuer      string    `json:"issuer"`
	SANs        []string  `json:"sans,omitempty"`
	Fingerprint string    `json:"fingerprint"` // SHA-256, hexadecimal
	NotBefore   time.Time `json:"notBefore"`
	NotAfter    time.Time `json:"notAfter"`
	RenewedBy   Renewer   `json:"renewedBy,omitempty"`
}

// Renewer says who replaces a certificate before it expires. It is "" for a CA, and for a file of somebody else.
type Renewer string

// The values of [Renewer].
const (
	RenewedByTimer    Renewer = "timer"    // the renewal timer of a control plane
	RenewedByKubelet  Renewer = "kubelet"  // the kubelet asks the cluster
	RenewedByOperator Renewer = "operator" // nothing on the machine; somebody has to run a command
)

// ServedCertificate is the result of a TLS handshake with one port of the machine.
type ServedCertificate struct {
	Port        uint16       `json:"port"`
	File        string       `json:"file"`                  // the key in [CertificateReport.Files] that it should serve
	Certificate *Certificate `json:"certificate,omitempty"` // nil if Error is set
	Error       string       `json:"error,omitempty"`
}

// KeyringState is the public part of a control plane's keyring.
type KeyringState struct {
	Serial  int          `json:"serial"`          // how often the keys were changed
	Phase   string       `json:"phase,omitempty"` // of an unfinished rotation: "trust" or "issue"
	Since   time.Time    `json:"since,omitzero"`  // when Phase began
	Keys    []string     `json:"keys,omitempty"`  // those that rotate
	Retired []RetiredKey `json:"retired,omitempty"`
	// Standby are the CAs that are accepted during a rotation, but do not sign.
	Standby []Certificate `json:"standby,omitempty"`
}

// RetiredKey is a key that a finished rotation has dropped.
type RetiredKey struct {
	Key string    `json:"key"`
	At  time.Time `json:"at"`
}

// RenewalFile holds the [RenewalOutcome] of a control plane's last run, as JSON.
const RenewalFile = layout.Home + "/renewal.json"

// RenewalOutcome is the result of one run of the renewal, also of one that found nothing due.
type RenewalOutcome struct {
	Time    time.Time `json:"time"`
	Renewed []string  `json:"renewed"` // names of the certificates
	Error   string    `json:"error"`   // "" if the run succeeded
}

// RenewRequest tells a machine to renew all its certificates now.
type RenewRequest struct {
	// Lifetime is that of a control plane's new certificates.
	Lifetime time.Duration `json:"lifetime,omitempty"`
	// Seeds are a worker's new certificates, each followed by its key, by name. They are secret.
	Seeds map[string][]byte `json:"seeds,omitempty"`
}
