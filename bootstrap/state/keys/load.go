// Package keys decides which certificates and keys a cluster has after an apply or a restore.
package keys

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// Load makes sure that f has keys: those that it has already, those of kubeadm's cluster if takeOver is set, or new
// ones. A state directory without keys gets them. The machines must be connected.
func Load(ctx context.Context, f *fleet.Fleet, takeOver bool) (err error) {
	if _, err := f.StoredCerts(); !errors.Is(err, statedir.ErrEmpty) {
		return err
	}
	message := "the state directory was empty: its certificates and keys were fetched back from the machines"
	if f.Certs == nil {
		if f.Certs, err = fleet.FetchKeys(ctx, f, takeOver); err != nil {
			return err
		}
		message = "the cluster's authorities were fetched from its control planes"
	}
	if f.Certs == nil { // a new cluster
		if f.Certs, err = pki.Create(f.Cluster, time.Now()); err != nil {
			return err
		}
	} else if !f.Dir.KeysInMemory {
		fleet.Warn(f.Sink, message)
	}
	return f.Dir.Save(f.Certs)
}

// Ensure gives every declared node its certificates in f.Certs. A machine keeps those that it has, if they fit the
// cluster file and are not due. Ensure needs the machines' facts, and saves nothing.
func Ensure(ctx context.Context, f *fleet.Fleet) error {
	if err := keepDeployed(ctx, f); err != nil {
		return err
	}
	issued, err := f.Certs.Ensure(f.Cluster, time.Now())
	for _, i := range issued {
		if i.Name != pki.SuperAdmin {
			f.Sink.Emit(event.Event{Kind: event.Changed, Node: i.Node, Subject: "certificate " + i.Name, Message: i.Reason})
		}
	}
	return err
}

// keepDeployed reads the keys of those machines whose certificates f.Certs does not have.
func keepDeployed(ctx context.Context, f *fleet.Fleet) error {
	differs := func(m *fleet.Machine) bool { return f.Certs.DiffersFromDeployed(m.Node, m.Facts.Certificates) }
	// Control planes share the administrator's certificate. If all are read, its choice does not depend on the cache.
	allPlanes := slices.ContainsFunc(f.ControlPlanes(), differs)
	machines := slices.DeleteFunc(slices.Clone(f.Machines), func(m *fleet.Machine) bool {
		ours := m.FromKubeadm || m.Facts.Cluster == f.Certs.ClusterID()
		return !ours || !differs(m) && (m.Node.Role != config.ControlPlane || !allPlanes)
	})
	found := make([]map[string][]byte, len(machines))
	err := fleet.Each(machines, func(m *fleet.Machine) (err error) {
		found[slices.Index(machines, m)], err = fleet.Fetch(ctx, m, pki.RebuildPaths(m.Node.Role))
		return err
	})
	for i, m := range machines {
		f.Certs.AdoptLeaves(f.Cluster, m.Node, found[i], time.Now())
	}
	return err
}
