// Package kubeconfig creates, saves and merges kubeconfigs for a cluster, and prepares kubectl commands. It reads the
// cluster's keys locally. Only [Follow] connects to machines.
package kubeconfig

import (
	"fmt"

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

// ForUser returns a kubeconfig that embeds the certificate and key of the named person. f.Certs must be set.
func ForUser(f *fleet.Fleet, name string, pair pki.KeyPair) ([]byte, error) {
	in := components.Input{Cluster: f.Cluster, Certs: f.Certs}
	return pki.Kubeconfig(f.Cluster.Name, in.AdminServerURL(), f.Certs.TrustBundle(pki.KubernetesCA), name, pair)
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
