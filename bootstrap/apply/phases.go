package apply

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/takeover"
)

// carryOut is the course of an apply. A phase that has nothing to do ends at once, and one that was cut off is done again by the next run.
func (r *Apply) carryOut(ctx context.Context) error {
	for _, phase := range []func(context.Context) error{
		r.history.log.GuardUnchanged, // the plan was made before the lock was taken
		r.keepLock,                   // control planes remember who is at work where no API server can
		r.remember,                   // what is applied, before anything is changed
		r.beginTakeOver,              // of a cluster that kubeadm made
		r.beginRecord,                // in the cluster, for other operators
		r.KeepBeforeMembers,          // a snapshot of etcd, before members come or go
		r.RemoveDeadMembers,          // etcd members that will never vote again
		r.findStaying,                // control planes that leave: the others' balancers know them until they are clean
		r.announceNodes,              // to the approver of certificates
		r.changeMachines,             // by an install, a rollout or a take-over
		r.recallLate,                 // which nodes there were, where no API server could tell before
		r.rejoin,                     // nodes whose Node somebody deleted
		r.skip.removeGone,            // nodes that are no longer declared
		r.forgetStaying,              // by the others' balancers
		r.bringNetwork,               // of the user's, from the manifests: no node is Ready without it
		r.waitReady,                  // every node, kube-system and the endpoint
		r.finishTakeOver,             // what has to wait until all is Slipway's
		r.Finish,                     // a change of version
		r.markApplied,                // in the cluster itself
		r.applyManifests,             // of the user's, which may fail without any harm to the cluster
	} {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

// The phases, as far as they are not methods of a rollout or a removal.

func (r *Apply) keepLock(ctx context.Context) error {
	if r.Bare() || r.Operation.Leased.Load() {
		return nil
	}
	return lock.KeepOnMachines(ctx, r.Fleet)
}

// remember writes down what is applied, so that a run which is cut off is not forgotten either.
func (r *Apply) remember(context.Context) error {
	if err := r.Dir.Save(r.Certs); err != nil {
		return err
	}
	if err := r.removal.Remember(r.Applied()); err != nil {
		return err
	}
	return r.BeginTakeBack()
}

func (r *Apply) beginTakeOver(ctx context.Context) error { return takeover.Begin(ctx, r.Fleet) }

func (r *Apply) findStaying(ctx context.Context) error {
	if r.Staying = r.StillRunning(); len(r.Staying) == 0 {
		return nil
	}
	return fleet.CompareAll(ctx, r.Fleet)
}

// announceNodes reserves the names and addresses of the file. A worker may have got a certificate for one since the plan.
func (r *Apply) announceNodes(ctx context.Context) error {
	if err := declaration.AnnounceNodes(ctx, r.Fleet); err != nil {
		return err
	}
	return r.reuse.Recheck(ctx, r.Fleet)
}

// changeMachines makes the machines what the file says, and applies the cluster's objects. Only a cluster that has
// never served is installed all at once.
func (r *Apply) changeMachines(ctx context.Context) (err error) {
	machines := fleet.Changed(r.Machines)
	switch {
	case r.TakingOver:
		return takeover.Run(ctx, r.Fleet, machines)
	case !fleet.HasServed(r.Fleet):
		return install.Install(ctx, r.Fleet, machines)
	case r.Down != nil:
		if machines, err = rollout.StartControlPlanes(ctx, r.Rollout, machines); err != nil {
			return err
		}
		if err := compareAfterOutage(ctx, r); err != nil {
			return err
		}
	}
	return r.RollOut(ctx, machines)
}

// forgetStaying lets the balancers of those that stay forget the control planes that have left: as long as a keepalived of theirs ran,
// they had to know it.
func (r *Apply) forgetStaying(ctx context.Context) error {
	if len(r.Staying) == 0 {
		return nil
	}
	*r.MemberChanges = membership.MemberChanges{Fleet: r.Fleet}
	r.Former, r.Staying = nil, nil
	if err := fleet.CompareAll(ctx, r.Fleet); err != nil {
		return err
	}
	return r.changeMachines(ctx)
}

func (r *Apply) waitReady(ctx context.Context) error { return install.WaitReady(ctx, r.Fleet, "") }

func (r *Apply) finishTakeOver(ctx context.Context) error { return takeover.Finish(ctx, r.Fleet) }

// markApplied lets the machines of a cluster that others can join by themselves know what it is now, and that a file says so: its
// control planes, endpoint and version may be others than when it was opened for joining. It also keeps that the cluster runs.
func (r *Apply) markApplied(ctx context.Context) error {
	if r.Here != "" {
		return nil
	}
	if err := r.Dir.Put(journal.ServedFile, time.Now().UTC().Truncate(time.Second)); err != nil {
		return err
	}
	return declaration.Update(ctx, r.Fleet)
}
