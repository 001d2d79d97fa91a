package apply

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// ErrNotAgreed is returned by [ReplaceOriginal] if it needs the operator's consent. Its text says for what.
var ErrNotAgreed = errors.New("this copy gets the identity of its original for good, " +
	"and may then change and clean the original's machines")

// ReplaceOriginal gives a restored copy the cluster ID of its original, on all its machines and in the state directory.
// A later apply may then change the original's machines. All declared machines must answer. It does nothing in a
// cluster that has no ID of a copy. After an interruption, calling it again finishes.
// Unless agreed is set, it returns [ErrNotAgreed] in place of the first change.
func ReplaceOriginal(ctx context.Context, f *fleet.Fleet, agreed bool) error {
	err := fleet.ReachControlPlanes(ctx, f)
	id := f.Certs.ClusterID()
	if !node.IsCopyID(id) {
		return nil // Plan reports any error
	}
	if err != nil && !fleet.IsForeign(err) {
		return err
	}
	if err := cmp.Or(journal.GuardRestore(f), journal.GuardRecovery(f)); err != nil {
		return err
	}
	if err := f.Connect(ctx); err != nil {
		return err
	}
	if err := fleet.ForEach(f.WithRole(config.Worker), func(m *fleet.Machine) error { return m.ReadOwner(ctx) }); err != nil {
		return err
	}
	for _, m := range f.Machines {
		if node.OriginalID(m.Facts.Cluster) == node.OriginalID(id) { // also of the original, or changed by an interrupted run
			m.FormerClusterID = m.Facts.Cluster
		}
	}
	if err := fleet.GuardOwners(f.Machines); err != nil {
		return err
	}
	if !agreed {
		return ErrNotAgreed
	}
	return lock.WithCluster(ctx, f, node.ApplyCommand, func(ctx context.Context) error {
		replace := func(m *fleet.Machine, sink event.Sink) error {
			err := m.Agent.AdoptOriginalID(ctx, sink)
			m.FormerClusterID = node.OriginalID(id)
			return err
		}
		if err := f.RunParallelStage("identity", f.WithRole(config.Worker, config.LoadBalancer), replace); err != nil {
			return err
		}
		// The first control plane comes last: an operator without a state directory takes the ID from there.
		for _, m := range slices.Backward(f.ControlPlanes()) {
			if err := f.RunParallelStage("identity", []*fleet.Machine{m}, replace); err != nil {
				return err
			}
		}
		if err := f.Certs.SetClusterID(node.OriginalID(id)); err != nil {
			return err
		}
		return f.Dir.Save(f.Certs)
	})
}
