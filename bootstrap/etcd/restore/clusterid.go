package restore

import (
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
)

// chooseIdentity decides whether the restore makes a copy, and gives a copy a cluster ID of its own.
// The cluster keeps its ID if the file declares one of its control planes, or if the operator says that it is replaced.
// It refuses control planes of other clusters.
func (r *Restore) chooseIdentity() error {
	if err := fleet.GuardOwners(r.fleet.ControlPlanes()); err != nil {
		return err
	}
	id := r.fleet.Certs.ClusterID()
	var begun journal.NewCopy
	if _, err := r.fleet.Dir.Get(journal.NewCopyFile, &begun); err != nil {
		return err
	}
	r.inPlace = slices.ContainsFunc(r.fleet.ControlPlanes(), func(m *fleet.Machine) bool { return m.Facts.Cluster == id })
	switch {
	case r.fleet.ReplacesOriginal && r.inPlace && node.IsCopyID(id):
		return exit.New(exit.Input, "the machines are a restored copy already, and a restore does not change that",
			"restore without --replaces-original, and then run slipway apply --replaces-original")
	case r.fleet.ReplacesOriginal:
		id = node.OriginalID(id)
	case begun.ID == id:
		r.copyOf, r.inPlace = begun.Of, false
	case !r.inPlace:
		r.copyOf, id = id, node.NewCopyID(id)
	}
	if r.fleet.Dir.KeysInMemory && !r.inPlace {
		return fleet.FlagErrorf("keys-in-memory",
			"a restore on new machines must save the keys before the machines have them. Run it without this flag")
	}
	return r.fleet.Certs.SetClusterID(id)
}

// saveIdentity saves the keys and the ID that chooseIdentity has chosen.
func (r *Restore) saveIdentity() error {
	if r.copyOf != "" {
		if err := r.fleet.Dir.Put(journal.NewCopyFile,
			journal.NewCopy{ID: r.fleet.Certs.ClusterID(), Of: r.copyOf}); err != nil {
			return err
		}
	}
	return r.fleet.Dir.Save(r.fleet.Certs)
}
