package status

import (
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/pki"
)

// statusCertificates lists every authority and the soonest to expire of each node's certificates.
// The nodes' certificates are those that their machines have.
func statusCertificates(f *fleet.Fleet, mode mode, s *status.Status) {
	all := slices.DeleteFunc(f.Certs.Expiries(), func(e pki.Expiry) bool { return !e.CA })
	for _, m := range f.Machines {
		all = append(all, pki.DeployedExpiries(m.Node, m.Facts.Certificates)...)
	}
	soonest := map[string]int{}
	for _, e := range all {
		if time.Now().After(e.RenewAfter) {
			s.Problems = append(s.Problems, check.Problem{
				Node: e.Node, What: "certificate " + e.Name + " expires " + e.NotAfter.Format(time.DateOnly),
				Remedy: mode.repairRemedy("renews it"),
			})
		}
		certificate := status.Certificate{Name: e.Name, Node: e.Node, CA: e.CA, Expires: e.NotAfter}
		i, seen := soonest[e.Node]
		switch {
		case e.Node == "" || !seen:
			soonest[e.Node] = len(s.Certificates)
			s.Certificates = append(s.Certificates, certificate)
		case e.NotAfter.Before(s.Certificates[i].Expires):
			s.Certificates[i] = certificate
		}
	}
}
