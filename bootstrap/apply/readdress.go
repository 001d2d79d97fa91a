package apply

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/readdress"
	"github.com/slipway/slipway/internal/plan"
)

// guardMoves refuses new addresses together with a change that needs every node to be healthy.
func (a *Apply) guardMoves() error {
	var other string
	switch {
	case !a.moves.Any():
		return nil
	case a.takingOver:
		other = "a takeover"
	case a.options.Keys != nil:
		other = "a change of the keys"
	case a.change != nil && a.change.Begun.IsZero():
		other = "a change of the version"
	case a.network != nil:
		other = "a change of the network's settings"
	default:
		return nil
	}
	return fleet.UnfitError(fleet.JoinWithAnd(fleet.Names(a.moves.Machines())),
		"a new address cannot be combined with "+other,
		"first run slipway apply with nothing else changed in the file; then make the other change")
}

// moveSteps returns the steps that start etcd and the control planes at their new addresses. rest is changed without the
// machines that these steps and [readdress.Moves.NodeSteps] change.
func (a *Apply) moveSteps(ctx context.Context, changed []*fleet.Machine) (steps []plan.Step, rest []*fleet.Machine) {
	// One that serves was started by an interrupted run, and is changed with the usual care.
	planes := slices.DeleteFunc(a.moves.ControlPlanes(), func(m *fleet.Machine) bool {
		return len(m.Changes) == 0 || a.members.Joins(m) || m.IsServing(ctx)
	})
	if survivor := a.members.Survivor(); survivor != nil {
		planes = []*fleet.Machine{survivor}
	}
	own := slices.Concat(planes, a.moves.Workers())
	return slices.Concat(a.members.RebuildSteps(a.recordProgress), readdress.StartSteps(a.fleet, planes, a.down == nil)),
		slices.DeleteFunc(slices.Clone(changed), func(m *fleet.Machine) bool { return slices.Contains(own, m) })
}

// recordProgress copies what the state directory knows now to the cluster's record, if this run has an entry there.
func (a *Apply) recordProgress(ctx context.Context) error {
	if !a.history.begun {
		return nil
	}
	return a.history.log.End(ctx, false)
}

// saveProgress saves what was applied so far, in the state directory and in the cluster's record.
func (a *Apply) saveProgress(ctx context.Context) error {
	if err := a.removal.SaveApplied(a.rollout().Applied()); err != nil {
		return err
	}
	return a.recordProgress(ctx)
}

// commitAddresses saves the declared addresses as applied. Until then, each run finds the same moves.
func (a *Apply) commitAddresses() error {
	a.removal.KeepAddresses = false
	return a.removal.SaveApplied(a.rollout().Applied())
}

// keepHostKeys adds the new addresses to known_hosts. A failure is only a warning, because the file may be read-only, as
// in CI.
func (a *Apply) keepHostKeys(ctx context.Context) {
	if err := fleet.KeepHostKeys(ctx, a.fleet, a.moves.Machines()); err != nil {
		fleet.Warn(a.fleet.Sink, "run slipway hosts scan, since known_hosts lacks the new addresses: "+err.Error())
	}
}
