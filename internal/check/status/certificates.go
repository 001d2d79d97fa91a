package status

import (
	"time"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/node"
)

// CertificateList is the report of "slipway certs list".
type CertificateList struct {
	Cluster      string            `json:"cluster"`
	Time         time.Time         `json:"time"`
	Authorities  []Authority       `json:"authorities"`
	Certificates []NodeCertificate `json:"certificates"`       // by node, in the order of the cluster file
	Rotation     *Rotation         `json:"rotation,omitempty"` // nil unless one is unfinished
	Retired      []node.RetiredKey `json:"retired,omitempty"`  // oldest first
	People       []Person          `json:"people,omitempty"`
	Unchecked    []string          `json:"unchecked,omitempty"` // what could not be read, as "what: why"
	Problems     []check.Problem   `json:"problems,omitempty"`
}

// Authority is one certificate of a CA. A CA is listed more than once if machines differ, and during a rotation.
type Authority struct {
	node.Certificate
	Standby bool     `json:"standby,omitempty"` // it is accepted, but does not sign
	Nodes   []string `json:"nodes"`             // those that have it
}

// NodeCertificate is a certificate in one file of a machine.
type NodeCertificate struct {
	Node string `json:"node"`
	Role string `json:"role"`
	File string `json:"file"`
	node.Certificate
	RenewAfter time.Time `json:"renewAfter,omitzero"` // zero if nobody renews it
	Port       *Port     `json:"port,omitempty"`      // nil unless a server should show it
}

// Port is what a TLS port of a machine serves.
type Port struct {
	Number uint16            `json:"number"`
	Other  *node.Certificate `json:"other,omitempty"` // what it serves, if that is not the certificate of the file
	Error  string            `json:"error,omitempty"` // why it shows no certificate
}

// Rotation is an unfinished replacement of keys.
type Rotation struct {
	Keys  []string  `json:"keys"`
	Phase string    `json:"phase"` // "trust" or "issue"
	Since time.Time `json:"since"`
}

// Person is a credential that was handed to a person.
type Person struct {
	Name    string    `json:"name"`
	Groups  []string  `json:"groups,omitempty"`
	Expires time.Time `json:"expires,omitzero"`
	Revoked bool      `json:"revoked,omitempty"`
}
