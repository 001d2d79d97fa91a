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
	fleet.FollowAccessList(f) // it names the administrator
	if err := KeepDeployed(ctx, f); err != nil {
		return err
	}
	issued, err := f.Certs.Ensure(f.Cluster, time.Now())
	for _, i := range issued {
		if i.Name != pki.SuperAdmin && !hasOwnKubeletCertificates(f, i.Node) {
			f.Sink.Emit(event.Event{Kind: event.Changed, Node: i.Node, Subject: "certificate " + i.Name,
				Message: i.Reason})
		}
	}
	return err
}

// KeepDeployed copies into f.Certs the certificates and keys that machines have and f.Certs lacks, such as those that
// a control plane has renewed. It needs the machines' facts.
func KeepDeployed(ctx context.Context, f *fleet.Fleet) error {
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

// hasOwnKubeletCertificates reports whether the named node is a worker whose kubelet has certificates. It gets new ones
// only if they are unusable, which the plan then shows.
func hasOwnKubeletCertificates(f *fleet.Fleet, name string) bool {
	return slices.ContainsFunc(f.WithRole(config.Worker), func(m *fleet.Machine) bool {
		return m.Node.Name == name && len(m.Facts.Certificates) > 0
	})
}
