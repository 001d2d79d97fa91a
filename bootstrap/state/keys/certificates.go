// Package keys decides which certificates and keys a cluster has after an apply or a restore.
package keys

import (
	"context"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// Ensure gives every declared node its certificates in f.Certs. A machine keeps those that it has, if they fit the
// cluster file and are not due. Ensure needs the machines' facts, and saves nothing.
func Ensure(ctx context.Context, f *fleet.Fleet) error {
	if err := keepDeployed(ctx, f); err != nil {
		return err
	}
	issued, err := f.Certs.Ensure(f.Cluster, time.Now())
	for _, i := range issued {
		if i.Name != pki.SuperAdmin {
			f.Sink.Emit(event.Event{Kind: event.Changed, Node: i.Node, Subject: "certificate " + i.Name,
				Message: i.Reason})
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
	err := fleet.ForEach(machines, func(m *fleet.Machine) (err error) {
		found[slices.Index(machines, m)], err = fleet.ReadFiles(ctx, m, pki.RebuildPaths(m.Node.Role))
		return err
	})
	for i, m := range machines {
		f.Certs.AdoptLeaves(f.Cluster, m.Node, found[i], time.Now())
	}
	return err
}
