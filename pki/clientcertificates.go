package pki

import (
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// clientMargin is how long a client certificate must still be valid to serve for one command.
const clientMargin = 10 * time.Minute

// EnsureClients issues the client certificates that Slipway itself uses, if they are missing or expire within ten
// minutes: [SuperAdmin] for the API, and [EtcdHealthcheckClient] for each given control plane. It skips a certificate
// whose CA has expired.
func (s *Set) EnsureClients(cluster *config.Cluster, controlPlanes []config.Node, now time.Time) error {
	alone := *cluster
	alone.Nodes = controlPlanes
	for _, p := range places(&alone) {
		if p.Name != SuperAdmin && p.Name != EtcdHealthcheckClient {
			continue
		}
		if cert, err := s.leaves[p.node.Name][p.Name].certificate(); err == nil && cert.NotAfter.After(now.Add(clientMargin)) {
			continue
		}
		cert, key, err := s.authorities[p.CA].signer()
		if err != nil {
			return fmt.Errorf("the %s authority: %w", p.CA, err)
		}
		if now.After(cert.NotAfter) {
			continue
		}
		kp, err := p.issue(cluster, authoritySigner{cert, key}, now)
		if err != nil {
			return err
		}
		s.put(p.node.Name, p.Name, kp)
	}
	return nil
}
