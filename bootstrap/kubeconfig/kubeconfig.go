// Package kubeconfig gives people what they use a cluster with: kubeconfigs, and kubectl. It needs the state directory and no machine.
package kubeconfig

import (
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/pki"
)

// Administrator returns the kubeconfig of the cluster's administrator.
func Administrator(f *fleet.Fleet) ([]byte, error) {
	certs, server, err := way(f)
	if err != nil {
		return nil, err
	}
	return pki.Kubeconfig(f.Cluster.Name, server, certs.CA(pki.Kubernetes).Cert, "admin", certs.Shared(pki.Admin))
}

// Grant is one person's access.
type Grant struct {
	Kubeconfig []byte
	Ends       time.Time
	Cut        bool // it ends sooner than asked for, with the cluster's certificate authority
}

// Issue gives a person access for the lifetime. The private key is in the returned kubeconfig and nowhere else.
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
