// Package kubeconfig creates, saves and merges kubeconfigs for a cluster, and prepares kubectl commands. It reads the
// cluster's keys locally and connects to no machine.
package kubeconfig

import (
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/pki"
)

// Administrator returns a kubeconfig that embeds the certificate and key of the cluster's administrator.
func Administrator(f *fleet.Fleet) ([]byte, error) {
	certs, server, err := way(f)
	if err != nil {
		return nil, err
	}
	return pki.Kubeconfig(f.Cluster.Name, server, certs.CA(pki.Kubernetes).Cert, "admin", certs.Shared(pki.Admin))
}

// Grant is a kubeconfig that [Issue] created for one user.
type Grant struct {
	Kubeconfig []byte
	Ends       time.Time // when the client certificate expires
	Cut        bool      // the lifetime is shorter than requested, because the cluster's CA expires first
}

// Issue signs a client certificate for p with the given lifetime, and returns a kubeconfig that embeds it. The private
// key is stored nowhere else.
func Issue(f *fleet.Fleet, p pki.Person, lifetime time.Duration) (*Grant, error) {
	certs, server, err := way(f)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	pair, ends, err := certs.IssuePerson(p, f.Cluster.PKI.Algorithm, lifetime, now)
	if err != nil {
		return nil, err
	}
	text, err := pki.Kubeconfig(f.Cluster.Name, server, certs.CA(pki.Kubernetes).Cert, p.Name, pair)
	return &Grant{Kubeconfig: text, Ends: ends, Cut: ends.Before(now.Add(lifetime).Truncate(time.Second))}, err // certificates know whole seconds
}

// way is to the cluster's API: its certificates and its URL.
func way(f *fleet.Fleet) (*pki.Set, string, error) {
	certs, err := f.StoredCerts()
	if err != nil {
		return nil, "", fmt.Errorf("read the cluster's certificates: %w; apply the cluster first", err)
	}
	in := components.Input{Cluster: f.Cluster, Certs: certs}
	return certs, in.AdminServer(), nil
}
