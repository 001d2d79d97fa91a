package restore

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// A cluster made by hand is restored on one machine, which becomes its only control plane. The other machines cannot be reached
// or stopped from here; they join again.

// judgeHere does what judgeFormer does, without SSH: it can only try the ports of m.
func judgeHere(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, confirmed bool) error {
	if port := fleet.Lives(ctx, f, m, confirmed); port != 0 {
		return fleet.Unfit(m.Node.Name, fmt.Sprintf("it takes connections at %s, port %d", m.Node.Address, port),
			"it may be the cluster: where it serves, nothing need be restored, and two clusters must not run side by side. Else switch it off, or slipway reset on it")
	}
	if !confirmed {
		return fleet.Unfit(m.Node.Name, fmt.Sprintf("it was a control plane at %s, and whether it is dead or only out of reach cannot be told from here", m.Node.Address),
			"see to it that it stays off, or was taken off by slipway reset, and say so: --gone "+m.Node.Name)
	}
	return nil
}

// guardFromFile refuses a running cluster that slipway apply looks after, from a file elsewhere.
func guardFromFile(ctx context.Context, client *kube.Client) error {
	kept, err := declaration.ConfigMap(ctx, client.Typed)
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	if since, applied := kept.Annotations[declaration.FileAnnotation]; applied {
		return exit.New(exit.Input, "slipway apply looks after this cluster from a file, since "+since,
			"restore with that file: slipway restore -f FILE ARCHIVE")
	}
	return nil
}

// keepHere saves the cluster's declaration on this machine, in a cluster made by hand. A machine that was in no cluster saves it before the first
// step. One that was in the cluster waits until the journal lists the former machines: journaled says that it does.
func keepHere(f *fleet.Fleet, journaled bool) error {
	if f.LocalNode == "" || !journaled && fleet.Exists(declaration.File) {
		return nil
	}
	return declaration.SaveHere(f)
}

// archivedPlanes lists the control planes in the archive: its etcd members, and those that its cluster file declares.
func (r *Restore) archivedPlanes() ([]config.Node, error) {
	archived, err := r.source.cluster(r.fleet.Cluster.Kubernetes)
	if err != nil || archived == nil {
		return r.source.members, err
	}
	return slices.Concat(r.source.members, archived.ControlPlanes()), nil
}

// wasHere reports whether the control plane of that name is this machine, or had its address.
func (r *Restore) wasHere(name string) (bool, error) {
	if r.fleet.Declares(name) {
		return true, nil
	}
	archived, err := r.archivedPlanes()
	self := r.fleet.Cluster.Nodes[0].Address
	return slices.ContainsFunc(archived, func(n config.Node) bool { return n.Name == name && n.Address == self }), err
}
