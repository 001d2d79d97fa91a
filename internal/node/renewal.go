package node

import (
	"time"

	"github.com/slipway/slipway/internal/base/layout"
)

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
