package apply

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/check/upstream"
	"github.com/slipway/slipway/internal/config"
)

// guardFile refuses a cluster file that would break the cluster as it was applied, or could never work. It reads only
// the file and the state directory. It also finds the change of version.
func (a *Apply) guardFile() error {
	var was journal.Applied
	if _, err := a.fleet.Dir.Get(journal.AppliedFile, &was); err != nil {
		return err
	}
	version, err := a.findVersionChange(was.Kubernetes)
	if err != nil {
		return err
	}
	return refuseInvalid(a.fleet, was, version)
}

// guardSettings refuses values with which the bundle's kubelet or kube-proxy would not start.
func (a *Apply) guardSettings(ctx context.Context) error {
	f := a.fleet
	objections, err := upstream.Check(ctx, f.Cluster, f.Bundles)
	if errors.Is(err, upstream.ErrUnavailable) {
		fleet.Warn(f.Sink, err.Error())
		return nil
	}
	return cmp.Or(err, f.Cluster.Refuse(objections...))
}

// refuseInvalid returns one error with the given objections and all others to the cluster file, or nil if there are
// none.
func refuseInvalid(f *fleet.Fleet, was journal.Applied, objections []config.Objection) error {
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
	return f.Cluster.Refuse(slices.Concat(objections, refused, skipped,
		journal.GuardNodes(f, before), journal.GuardApplied(f, was))...)
}
