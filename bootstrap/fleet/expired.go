package fleet

import (
	"slices"
	"time"

	"github.com/slipway/slipway/pki"
)

// HasExpiredCertificate reports whether a certificate that m's programs use has expired, according to m.Facts.
func (m *Machine) HasExpiredCertificate() bool {
	return slices.ContainsFunc(pki.DeployedExpiries(m.Node, m.Facts.Certificates), func(e pki.Expiry) bool {
		return e.Name != pki.Admin && time.Now().After(e.NotAfter)
	})
}
