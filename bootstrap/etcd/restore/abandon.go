package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
)

// Abandon forgets an unfinished restore that another operator has replaced with --break-lock. From the first stop until the end, the control
// planes keep the operation. So if none keeps it, all have their data, and the cluster serves, nothing is left to finish. No machine changes.
func Abandon(ctx context.Context, f *fleet.Fleet) error {
	var j journal.Restore
	if _, err := f.Dir.Get(journal.RestoreFile, &j); err != nil {
		return err
	}
	if !j.Unfinished() {
		return exit.New(exit.Input, "no restore is unfinished", "there is nothing to abandon")
	}
	if err := modeOf(f).connectToAbandon(ctx, f, &j); err != nil {
		return err
	}
	if err := fleet.GuardOwners(f.Machines); err != nil {
		return err
	}
	if err := f.EachStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.Look(ctx) }); err != nil {
		return err
	}
	if err := errors.Join(guardReplaced(f, &j), lock.GuardFacts(f, false)); err != nil {
		return err
	}
	api, err := f.AnyAPI(ctx)
	if err != nil {
		return exit.New(exit.Input, j.HalfWay()+", and the cluster does not serve: "+err.Error(),
			journal.RestoreRemedy(f, &j))
	}
	if old, err := journal.Outdated(ctx, f, api); err != nil || old != "" {
		return cmp.Or(err, error(exit.New(exit.Input, j.HalfWay()+", and "+old, journal.ReadBack(f))))
	}
	j.Finished = time.Now().UTC().Truncate(time.Second) // it stays, for the revisions that it may have given out
	if err := f.Dir.Delete(journal.MembersFile); err != nil {
		return err
	}
	if err := f.Dir.Delete(journal.RecoveryFile); err != nil {
		return err
	}
	return f.Dir.Put(journal.RestoreFile, j)
}

// guardReplaced refuses while a control plane keeps this operator's restore, or has no data of the cluster that serves.
func guardReplaced(f *fleet.Fleet, j *journal.Restore) error {
	own, err := lock.Own(f)
	if err != nil {
		return err
	}
	if own == nil && !slices.ContainsFunc(f.ControlPlanes(), func(m *fleet.Machine) bool { return m.Facts.EtcdData != node.EtcdDataPresent }) {
		return nil
	}
	return exit.New(exit.Input, j.HalfWay()+", and nobody has taken its place: the cluster may be partly restored",
		journal.RestoreRemedy(f, j))
}
