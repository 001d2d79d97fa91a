package apply

import (
	"cmp"
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/apply/decide"
	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/guard"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/connectivity"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/readdress"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/bootstrap/step/writes"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/plan"
)

// observe reads the facts of the machines and the members of etcd. It refuses a cluster that must not be changed.
func (a *Apply) observe(ctx context.Context) (err error) {
	via := a.via
	if err := via.RunParallelStage("facts", via.Machines, func(m *reach.Machine, _ event.Sink) error {
		return m.Observe(ctx)
	}); err != nil {
		return err
	}
	via.Drop((*reach.Machine).Skipped)
	if err := cmp.Or(guard.Machines(via.Cluster, via.View()), reach.GuardOwners(via.Machines)); err != nil {
		return err
	}
	if a.takingOver, err = takeover.Find(ctx, via, a.options.TakeOver); err != nil {
		return err
	}
	if err := a.ensureCerts(ctx); err != nil {
		return err
	}
	alarm := wait.Start(func() error { return writes.FindAlarm(ctx, via) })
	if a.down, a.alarm = rollout.FindOutage(ctx, via), alarm(); ctx.Err() != nil {
		return ctx.Err()
	}
	if err := a.recall(ctx); err != nil {
		return err
	}
	if a.moves, err = readdress.Find(ctx, via); err != nil {
		return err
	}
	entries, err := membership.LoadEntries(ctx, via)
	if err != nil {
		return err
	}
	if err := lock.GuardFacts(via, a.options.DryRun, a.options.kind().Succeeds()...); err != nil {
		return err
	}
	reach.SkipDisconnected(via)
	in, down := a.input(), a.down != nil
	if err := errors.Join(in.GuardEmpty(), in.GuardData(a.caExpired), guardInterruptedRecovery(ctx, via, down)); err != nil {
		if undeclared, _ := via.UndeclaredNodes(); down && len(undeclared) > 0 { // a recovery would need their names, too
			return quorum.ExplainUnreached(ctx, via, err)
		}
		return err
	}
	if err := cmp.Or(in.GuardVersion(), in.GuardMoves()); err != nil {
		return err
	}
	if a.takingOver { // it replaces every program anyway
		a.change = nil
	}
	switch {
	case a.options.Init: // other machines join by themselves
		a.members = membership.NoChanges(via, entries)
	case a.takingOver && via.View().IsUnclaimed() && !via.View().IsNew():
		a.members, err = membership.NoChanges(via, entries), takeover.GuardControlPlanes(via)
	default:
		a.members, err = membership.Compare(ctx, via, entries, !down && via.View().HasServed())
	}
	if err != nil {
		return err
	}
	if a.members.Deferred != nil && !down { // an API server has answered a moment ago
		return exit.Wrap(a.members.Deferred).WithRemedy("run the same command again")
	}
	a.removal = membership.NewRemoval(a.members, a.options.Forget)
	a.removal.KeepAddresses = a.moves.Any() && via.View().HasServed()
	if err := keys.AdmitNodes(via, a.options.AllowReuse); err != nil {
		return err
	}
	a.reuse, err = keys.GuardReuse(ctx, via, a.options.AllowReuse, a.members.Joining())
	return err
}

// input returns what is known so far, for package decide.
func (a *Apply) input() decide.Input {
	via, o := a.via, a.options
	in := decide.Input{
		File:  via.Cluster,
		Asked: decide.Request{TakeOver: o.TakeOver, Rollback: o.Rollback, NewKeys: o.Keys != nil, CanMove: !o.Init, DataLost: o.DataLost},
		State: via.Dir.State(), Change: a.change, Aftermath: a.aftermath,
		Seen: via.View(), TakingOver: a.takingOver, Outage: a.down, Members: a.members.View(), Nodes: a.nodes,
		Moved: reach.Names(a.moves.Machines()), Network: a.network.Risks(), Policies: a.policyRisks, KubeadmObjects: a.kubeadmObjects,
	}
	if a.removal == nil {
		return in
	}
	for _, m := range a.removal.Gone {
		if m.FormerClusterID == "" { // the others have left before, and are only cleaned
			in.Leaving = append(in.Leaving, m.Node.Name)
		} else if via.ReplacesOriginal {
			in.Originals = append(in.Originals, m.Node.Name)
		}
	}
	return in
}

// isSettled reports whether the cluster is as declared and healthy, so that p needs no step.
func (a *Apply) isSettled(ctx context.Context, p *plan.Plan) bool {
	isRecorded := a.history.log.Matches(a.history.inputs) && len(a.history.reverts) == 0
	return a.isIdle(p) && a.alarm == nil && !a.nodes.NeedFinish() && isRecorded && a.isHealthy(ctx)
}

// isHealthy reports whether the steps "ready" and "test" would pass at once.
func (a *Apply) isHealthy(ctx context.Context) bool {
	tested := wait.Start(func() error { return connectivity.Check(ctx, a.via) })
	unready := install.CheckReady(ctx, a.via, a.desired)
	return tested() == nil && unready == nil
}

// findIdle asks the control planes and load balancers that change whether they serve.
func (a *Apply) findIdle(ctx context.Context) error {
	if !a.via.View().HasServed() {
		return nil
	}
	// One that has moved, or whose takeover was interrupted, is expected to be down. It is not asked again and again.
	moved, others := reach.Partition(reach.WithChanges(a.via.Machines), reach.Names(a.moves.ControlPlanes()))
	stopped, err := a.rollout().FindIdle(ctx, moved, true)
	if err != nil {
		return err
	}
	a.idle, err = a.rollout().FindIdle(ctx, others, a.down != nil || a.takingOver)
	a.idle = append(a.idle, stopped...)
	return err
}
