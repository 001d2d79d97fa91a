package apply

import (
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
)

// guardFile refuses what would break the cluster as it was applied, or could never work. It looks at the file and
// the state directory only. It also finds out which change of version this is.
func (r *Apply) guardFile() error {
	var was journal.Applied
	if _, err := r.fleet.Dir.Get(journal.AppliedFile, &was); err != nil {
		return err
	}
	version, err := r.aim(was.Kubernetes)
	if err != nil {
		return err
	}
	return guard(r.fleet, was, version)
}

// guard refuses all that is wrong with the file at once, with the objections that there are already.
func guard(f *fleet.Fleet, was journal.Applied, objections []config.Objection) error {
	before, err := f.Dir.Nodes()
	if err != nil {
		return err
	}
	skipped, err := journal.GuardSkipped(f)
	if err != nil {
		return err
	}
	refused, err := preflight.RefusedFlags(f.Cluster)
	if err != nil {
		return err
	}
	return f.Cluster.Refuse(slices.Concat(journal.GuardFamily(f), objections, refused, skipped, journal.GuardNodes(f, before), journal.GuardApplied(f, was))...)
}
