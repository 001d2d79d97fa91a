package restore

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// byHand is the [mode] of a restore on a machine of a cluster made by hand. That machine becomes the only control
// plane. It cannot reach or stop the other machines; they join again afterwards.
type byHand struct{}

// guardSettings refuses an archive that was replaced after [LocalOptions.Cluster] read it, which was before its signature
// was checked.
func (byHand) guardSettings(r *Restore, archived *config.Cluster) error {
	if archived != nil && sharedSettings(r.fleet.Cluster) != sharedSettings(archived) {
		return exit.New(exit.Input, r.source.path+" changed while it was read",
			"copy it to where nobody else can write, and restore it from there")
	}
	return nil
}

// guardReverts refuses nothing: the user supplies no cluster file that could be out of date.
func (byHand) guardReverts(*Restore) error { return nil }

// guardServing refuses a running cluster that slipway apply manages from a cluster file. It allows an unfinished
// upgrade, which may be the reason for the restore.
func (byHand) guardServing(ctx context.Context, _ *fleet.Fleet, client *kube.Client) error {
	kept, err := declaration.GetConfigMap(ctx, client.Typed)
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

// pastNodes adds [Options.Others] and the archive's control planes: this machine may know nothing of the others.
func (byHand) pastNodes(r *Restore, applied []config.Node) ([]config.Node, error) {
	archived, err := r.archivedPlanes()
	return slices.Concat(applied, r.options.Others, archived), err
}

// judgeFormer can only probe the ports of m, so the user must always confirm that m is dead.
func (byHand) judgeFormer(ctx context.Context, r *Restore, m *fleet.Machine, confirmed bool) error {
	seen := m.ProbeAgain(ctx)
	if seen.Runs() {
		return fleet.UnfitError(m.Node.Name, "it "+seen.Seen,
			"it may be the cluster: where it serves, nothing need be restored, "+
				"and two clusters must not run side by side. Else switch it off, or slipway reset on it")
	}
	if !confirmed {
		return fleet.UnfitError(m.Node.Name,
			fmt.Sprintf("it was a control plane at %s, and whether it is dead or only out of reach cannot be told from here: it %s",
				m.Node.Address, seen.Seen),
			"see to it that it stays off, or was taken off by slipway reset, and say so: --gone "+m.Node.Name)
	}
	return nil
}

// saveDeclaration saves the cluster file on this machine. A machine that was in no cluster saves it before the first
// step. A machine that was in the cluster keeps its old file until the journal lists the former machines.
func (byHand) saveDeclaration(f *fleet.Fleet, journaled bool) error {
	if !journaled && f.Local.Has(declaration.File) {
		return nil
	}
	return declaration.SaveLocal(f)
}

// connectToAbandon connects to this machine only.
func (byHand) connectToAbandon(ctx context.Context, f *fleet.Fleet, _ *journal.Restore) error {
	if err := f.LoadCerts(); err != nil {
		return err
	}
	_, err := fleet.ReachLocal(ctx, f)
	return err
}

// archivedPlanes lists the control planes in the archive: its etcd members, and those that its cluster file declares.
func (r *Restore) archivedPlanes() ([]config.Node, error) {
	archived, err := r.source.cluster(r.fleet.Cluster.Kubernetes)
	if err != nil || archived == nil {
		return r.source.members, err
	}
	return slices.Concat(r.source.members, archived.ControlPlanes()), nil
}

// wasLocalMachine reports whether the control plane of that name is this machine, or had its address.
func (r *Restore) wasLocalMachine(name string) (bool, error) {
	if r.fleet.Declares(name) {
		return true, nil
	}
	archived, err := r.archivedPlanes()
	self := r.fleet.Cluster.Nodes[0].Address
	return slices.ContainsFunc(archived, func(n config.Node) bool { return n.Name == name && n.Address == self }), err
}
