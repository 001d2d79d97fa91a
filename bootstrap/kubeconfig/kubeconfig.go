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

// ForAdmin returns a kubeconfig that embeds the certificate and key of the cluster's administrator.
func ForAdmin(f *fleet.Fleet) ([]byte, error) {
	certs, server, err := way(f)
	if err != nil {
		return nil, err
	}
	return pki.Kubeconfig(f.Cluster.Name, server, certs.TrustBundle(pki.KubernetesCA), "admin", certs.SharedLeaf(pki.Admin))
}

// Issued is a kubeconfig that [Issue] created for one user.
type Issued struct {
	Kubeconfig []byte
	Expires    time.Time // when the client certificate expires
	Shortened  bool      // the lifetime is shorter than requested, because the cluster's CA expires first
}

// Issue signs a client certificate for p with the given lifetime, and returns a kubeconfig that embeds it. The private
// key is stored nowhere else.
func Issue(f *fleet.Fleet, p pki.User, lifetime time.Duration) (*Issued, error) {
	certs, server, err := way(f)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	pair, ends, err := certs.IssueUser(p, f.Cluster.PKI.Algorithm, lifetime, now)
	if err != nil {
		return nil, err
	}
	text, err := pki.Kubeconfig(f.Cluster.Name, server, certs.TrustBundle(pki.KubernetesCA), p.Name, pair)
	// Certificates know whole seconds.
	return &Issued{Kubeconfig: text, Expires: ends, Shortened: ends.Before(now.Add(lifetime).Truncate(time.Second))}, err
}

// way is to the cluster's API: its certificates and its URL.
func way(f *fleet.Fleet) (*pki.Set, string, error) {
	certs, err := f.ReadStoredCerts()
	if err != nil {
		return nil, "", fmt.Errorf("read the cluster's certificates: %w; apply the cluster first", err)
	}
	in := components.Input{Cluster: f.Cluster, Certs: certs}
	return certs, in.AdminServerURL(), nil
}
