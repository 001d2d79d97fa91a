package pki

import (
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// clientMargin is how long a client certificate must still be valid to serve for one command.
const clientMargin = 10 * time.Minute

// EnsureClients issues the client certificates that Slipway itself uses, if they are missing, are from a former CA, or expire within
// ten minutes: [SuperAdmin] for the API, and [EtcdHealthcheckClient] for each given control plane. It skips a certificate
// whose CA has expired.
func (s *Set) EnsureClients(cluster *config.Cluster, controlPlanes []config.Node, now time.Time) error {
	alone := *cluster
	alone.Nodes = controlPlanes
	for _, p := range places(&alone) {
		if p.Name != SuperAdmin && p.Name != EtcdHealthcheckClient {
			continue
		}
		cert, key, err := s.authorities[p.CA].signer()
		if err != nil {
			return fmt.Errorf("the %s authority: %w", p.CA, err)
		}
		if now.After(cert.NotAfter) || s.canServe(s.leaves[p.node.Name][p.Name], p.CA, now.Add(clientMargin)) {
			continue
		}
		kp, err := p.issue(cluster, authoritySigner{cert: cert, key: key}, now)
		if err != nil {
			return err
		}
		s.put(p.node.Name, p.Name, kp)
	}
	return nil
}

// canServe reports whether the named CA has signed the certificate of kp, and whether that is valid until then.
func (s *Set) canServe(kp KeyPair, authority string, until time.Time) bool {
	cert, err := kp.certificate()
	if err != nil {
		return false
	}
	ca, err := s.authorities[authority].certificate()
	return err == nil && cert.NotAfter.After(until) && cert.CheckSignatureFrom(ca) == nil
}
