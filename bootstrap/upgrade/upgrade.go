// Package upgrade implements slipway upgrade, which upgrades Kubernetes in a cluster that slipway init and join made.
// The operator runs one command on each machine: [Apply] on the first control plane, [Node] on the others and on each
// worker, and then [Finish].
//
// slipway certs extend goes from machine to machine in the same way: see [Extend].
package upgrade

import (
	"context"
	"maps"
	"slices"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/writes"
	"github.com/slipway/slipway/bootstrap/view"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// Upgrade holds the state of one slipway upgrade command on one machine. Call only one of its methods.
type Upgrade struct {
	via            *reach.Reach
	change         *statedir.VersionChange // nil if there is nothing to upgrade
	declared       *declaration.Upgrade    // the cluster's unfinished upgrade, from the API; nil if there is none
	desired        *components.Input       // nil until this machine is compared
	changes        []node.Change           // of this machine, with those of etcd
	etcd           *rollout.EtcdChange     // nil if this machine keeps the minor version of etcd
	nodes          view.Nodes              // has only the Node of this machine
	rehearsal      *plan.Rehearsal         // nil unless an upgrade to the next minor version begins here
	down           error                   // why no API server is ready; nil if one is
	leads          bool                    // the cluster's upgrade begins on this machine
	openForJoining bool                    // the cluster is open for joining: the API holds its declaration
	alone          bool                    // the API has answered that it is not
	closes         bool                    // the upgrade closes the cluster's ports
}

// New returns an [Upgrade] for the machine via.LocalNode. It does no I/O.
func New(via *reach.Reach) *Upgrade {
	return &Upgrade{via: via}
}

// Plan is the plan of an upgrade command on one machine.
type Plan = operation.Result[Progress]

// Apply returns the operation of slipway upgrade apply: it starts the cluster's upgrade to the version to, and upgrades
// this control plane.
//
// If the machine fails, it is reverted, and the error is a [*disruption.NodeError]. If no API server has the new version
// then, the declaration is reverted too.
func Apply(to string) operation.Operation[*Plan] {
	return operation.Returning(operation.Upgrade, func(ctx context.Context, via *reach.Reach, p *Plan) error {
		u := &Upgrade{via: via, leads: true}
		if err := u.findChange(ctx, to); err != nil {
			return err
		}
		if u.hasBegunElsewhere() {
			return exit.New(exit.Input, u.declared.String(), "on this machine, go on with: `slipway upgrade node`")
		}
		return u.plan(ctx, p)
	})
}

// Node returns the operation of slipway upgrade node: it upgrades this machine to the version of the upgrade that [Apply]
// has started. It changes nothing if no upgrade is unfinished. A worker has only the rights of its kubelet.
func Node() operation.Operation[*Plan] {
	return operation.Returning(operation.Upgrade, func(ctx context.Context, via *reach.Reach, p *Plan) error {
		u := New(via)
		if err := u.findChange(ctx, ""); err != nil {
			return err
		}
		return u.plan(ctx, p)
	})
}

func (u *Upgrade) hasBegunElsewhere() bool {
	return u.declared != nil && u.declared.By != u.via.LocalNode
}

// plan fills p with this machine's part of u.change, and checks that it may begin.
func (u *Upgrade) plan(ctx context.Context, p *Plan) error {
	if err := u.planUnchecked(ctx, p); err != nil || u.change == nil {
		return err
	}
	if err := u.check(ctx); err != nil || !u.leads {
		return err
	}
	return u.rehearse(ctx, p)
}

// rehearse tries the new version with the cluster's settings, and adds the rehearsal on its data to p.
func (u *Upgrade) rehearse(ctx context.Context, p *Plan) (err error) {
	if u.rehearsal, err = u.rollout().Rehearse(ctx, u.desired); err != nil || u.rehearsal == nil {
		return err
	}
	p.Steps, p.Warnings = u.steps(&p.Value), append(p.Warnings, u.rehearsal.Warnings()...)
	return nil
}

func (u *Upgrade) planUnchecked(ctx context.Context, p *Plan) error {
	p.Value = Progress{Version: u.via.Cluster.Kubernetes, Finished: u.change == nil}
	p.Close = operation.OnSuccess(u.requireWrite)
	if u.change == nil {
		return nil
	}
	if err := u.compare(ctx, &p.Plan); err != nil {
		return err
	}
	closing, err := u.closingRisks(ctx)
	if err != nil {
		return err
	}
	p.Risks, p.Steps = closing, u.steps(&p.Value)
	if u.leads {
		p.Risks, p.End = append(p.Risks, u.etcd.Risks()...), u.cancelIfReverted
	}
	return u.assessDrain(ctx, &p.Plan)
}

// steps returns the steps of the upgrade on this machine. They fill in progress.
func (u *Upgrade) steps(progress *Progress) []plan.Step {
	via, roll := u.via, u.rollout()
	const declares = "the new version is written into the declaration"
	command := "`slipway upgrade node`"
	if u.leads {
		command = "`slipway upgrade apply " + u.change.To + "`"
	}
	return slices.Concat(
		step.If(u.leads, step.Unlocked(roll.SnapshotStep(false))),
		payloadSteps(via),
		step.If(u.leads && u.down == nil, step.New("declare", declares, u.declareStage)),
		u.machineSteps(command),
		step.If(u.leads && u.down != nil, step.New("declare", declares, u.declareLate)),
		u.recordStep(progress),
	)
}

// check refuses an upgrade of this machine that must not begin. One that was interrupted goes on without checks: they
// could fail on what it is about to repair.
func (u *Upgrade) check(ctx context.Context) error {
	via, roll := u.via, u.rollout()
	if u.change.Begun.IsZero() {
		workers, err := listWorkers(ctx, via)
		if err != nil {
			return err
		}
		roll.DrainedLater = workers
		return rollout.RunChecks(ctx, via, append(roll.Checks(), u.guardSameVersion)...)
	}
	switch own := via.Dir.State().VersionChange(); {
	case u.down != nil, len(u.changes) == 0, own.Unfinished() && own.To == u.change.To:
		return nil
	case u.isWorker():
		return rollout.RunChecks(ctx, via, roll.CheckDiskSpace, roll.CheckPods)
	}
	return rollout.RunChecks(ctx, via, roll.CheckMembers, roll.CheckVersionSkew, roll.CheckCertificates, roll.CheckDiskSpace)
}

// listWorkers returns the workers from the API, because those that joined by themselves are not declared.
func listWorkers(ctx context.Context, via *reach.Reach) ([]string, error) {
	nodes, err := via.API().NodeNames(ctx)
	for _, n := range via.Cluster.ControlPlanes() {
		delete(nodes, n.Name)
	}
	return slices.Sorted(maps.Keys(nodes)), err
}

// recordStep returns the step that saves the new version on this machine, and sets progress.
func (u *Upgrade) recordStep(progress *Progress) []plan.Step {
	via, name := u.via, u.self().Node.Name
	progress.Changed = len(u.changes) > 0
	if u.isWorker() {
		return step.Unlocked(step.New("record", "the new version is saved", func(ctx context.Context) (err error) {
			if err := declaration.SaveLocal(via); err != nil {
				return err
			}
			progress.Cordoned, err = isCordoned(ctx, via, name)
			return err
		}, name))
	}
	return step.New("record", "the new version is saved; the last machine also does what `slipway upgrade finish` does",
		func(ctx context.Context) (err error) {
			*progress, err = u.recordChanged(ctx)
			return err
		}, name)
}

// recordChanged records that this machine has the new version, and finishes the upgrade if it was the last. It returns
// the progress.
func (u *Upgrade) recordChanged(ctx context.Context) (progress Progress, err error) {
	if err := declaration.SaveLocal(u.via); err != nil {
		return progress, err
	}
	if err := rollout.SaveFinished(u.via, *u.change); err != nil {
		return progress, err
	}
	client := u.via.API()
	if progress, err = listOutdated(ctx, u.via, client, u.change.To); err != nil {
		return progress, err
	}
	progress.Changed = len(u.changes) > 0
	if len(progress.ControlPlanes)+len(progress.Workers) > 0 {
		return progress, nil
	}
	progress.Finished, progress.Changed = true, true
	return progress, u.finish(ctx, client)
}

// requireWrite ends each command on a control plane, also one that changes nothing.
func (u *Upgrade) requireWrite(ctx context.Context) error {
	if u.isWorker() {
		return nil
	}
	return writes.Require(ctx, u.via)
}
