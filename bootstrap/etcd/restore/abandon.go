package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
)

// Abandon returns the operation that marks an unfinished restore as finished in the state directory, after another operator has replaced it with
// --break-lock. It refuses unless the cluster serves, all control planes have their etcd data, and none still holds
// this operator's restore. It changes no machine.
func Abandon() operation.Operation[*operation.Plan] {
	return operation.New(operation.AbandonRestore, planAbandon)
}

func planAbandon(ctx context.Context, f *fleet.Fleet, p *operation.Plan) error {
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
	if err := f.RunParallelStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error {
		return m.GatherFacts(ctx)
	}); err != nil {
		return err
	}
	if err := errors.Join(guardReplaced(f, &j), lock.GuardFacts(f, false)); err != nil {
		return err
	}
	api, err := f.AnyAPI(ctx)
	if err != nil {
		return exit.New(exit.Input, j.UnfinishedMessage()+", and the cluster does not serve: "+err.Error(),
			journal.RestoreRemedy(f, &j))
	}
	if old, err := journal.DescribeVersionDrift(ctx, f, api); err != nil || old != "" {
		return cmp.Or(err, error(exit.New(exit.Input, j.UnfinishedMessage()+", and "+old, journal.StaleStateRemedy(f))))
	}
	p.Steps = step.New("abandon", "the state directory forgets the restore", func(context.Context) error {
		// Keep the journal: a later restore must begin above its revisions.
		j.Finished = time.Now().UTC().Truncate(time.Second)
		if err := f.Dir.Delete(journal.MembersFile); err != nil {
			return err
		}
		if err := f.Dir.Delete(journal.RecoveryFile); err != nil {
			return err
		}
		return f.Dir.Put(journal.RestoreFile, j)
	})
	return nil
}

// guardReplaced refuses while a control plane holds this operator's restore, or lacks the etcd data of the running
// cluster.
func guardReplaced(f *fleet.Fleet, j *journal.Restore) error {
	own, err := lock.OwnOperation(f)
	if err != nil {
		return err
	}
	if own == nil && !slices.ContainsFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return m.Facts.EtcdData != node.EtcdDataPresent
	}) {
		return nil
	}
	return exit.New(exit.Input, j.UnfinishedMessage()+", and nobody has taken its place: the cluster may be partly restored",
		journal.RestoreRemedy(f, j))
}
