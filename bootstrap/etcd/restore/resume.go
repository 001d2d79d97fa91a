package restore

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// resume loads the journal of an unfinished restore, or starts a new journal in memory. It refuses to continue with
// other data or another cluster file.
func (r *Restore) resume() error {
	j, s := &r.journal, r.source
	if _, err := r.fleet.Dir.Get(journal.RestoreFile, j); err != nil {
		return err
	}
	members := initialCluster(r.fleet.Cluster)
	if j.Unfinished() && !r.options.Anew {
		var other string
		switch {
		case j.SHA256 != s.sum:
			other = "of other data than that of " + s.path
		case j.Kubernetes != r.fleet.Cluster.Kubernetes:
			other = "to Kubernetes " + j.Kubernetes + ", and the file says " + r.fleet.Cluster.Kubernetes
		case j.Members != members:
			other = "on " + j.Members + ", and the control planes in the file are others"
		default:
			return nil
		}
		return exit.New(exit.Input, j.UnfinishedMessage()+", "+other,
			journal.RestoreRemedy(r.fleet, j)+
				", with what was declared as it was; to begin anew with what is given now, add --anew")
	}
	r.replaces = j.Unfinished()
	now := time.Now().UTC()
	*j = journal.Restore{ID: now.Format("20060102T150405Z"), SHA256: s.sum, File: s.path, Taken: s.taken,
		Kubernetes: r.fleet.Cluster.Kubernetes,
		Members:    members, Former: j.PendingFormer(r.fleet.LocalNode != ""), Base: j.Base}
	return nil
}

// setRevisions chooses the revision that the restored cluster begins with. It must be higher than any that a client has
// seen: in the snapshot, in the running cluster, or after an earlier restore. Those are unknown if the machines and the
// state directory are lost, so the clock sets a minimum, too. An unfinished restore keeps its revisions.
func setRevisions(j *journal.Restore, snapshot int64, live *LiveData, now time.Time) {
	if j.Bump > 0 {
		return
	}
	reached := max(snapshot, j.Base)
	if live != nil {
		reached = max(reached, live.Revision)
	}
	j.Base = journal.RevisionBeyond(reached, now)
	j.Bump = j.Base - snapshot
}

// guardRestoredData refuses to go on with a restore if no control plane has its data any more: the cluster was restored
// from something else since.
func guardRestoredData(ctx context.Context, f *fleet.Fleet, j *journal.Restore) error {
	if !j.HasData {
		return nil
	}
	var left atomic.Bool
	err := fleet.ForEach(f.ControlPlanes(), func(m *fleet.Machine) error {
		has, err := m.Agent.EtcdOrigin(ctx)
		if has.ID == j.ID {
			left.Store(true)
		}
		return err
	})
	if err != nil || left.Load() {
		return err
	}
	return exit.New(exit.Input, j.UnfinishedMessage()+
		", and no control plane has its data any more: the cluster was restored or recovered otherwise since",
		"to replace what it holds now, add --anew")
}

// initialCluster returns the control planes of c as the value of etcd's --initial-cluster flag.
func initialCluster(c *config.Cluster) string {
	return (&components.Input{Cluster: c}).EtcdEntry(config.Node{}).Initial
}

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
