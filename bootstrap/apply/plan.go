package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/plan"
)

// Plan observes the cluster, compares it with the cluster file, and returns the changes and the steps that make them.
// It changes nothing on a machine, except that it leaves the slipway binary in /var/lib/slipway.
func (r *Apply) Plan(ctx context.Context) (_ *plan.Plan, err error) {
	f := r.fleet
	if err := errors.Join(journal.GuardRestore(f), journal.GuardRecovery(f)); err != nil {
		return nil, err
	}
	digest, err := r.readManifests()
	if err != nil {
		return nil, err
	}
	if err := r.readRecord(ctx); err != nil {
		return nil, err
	}
	if err := r.guardFile(); err != nil {
		return nil, err
	}
	if err := f.OpenBundle(); err != nil {
		return nil, err
	}
	if err := r.connect(ctx); err != nil {
		return nil, err
	}
	if err := keys.Load(ctx, f, r.options.TakeOver); err != nil {
		return nil, err
	}
	if err := r.observe(ctx); err != nil {
		return nil, err
	}
	p := &plan.Plan{
		Format: plan.FormatVersion, Cluster: f.Cluster.Name, ID: f.Certs.ClusterID(),
		Kubernetes: f.Cluster.Kubernetes, Spec: f.Certs.KeyedDigest(digest),
	}
	if err := r.compareMachines(ctx, p); err != nil {
		return nil, err
	}
	if err := r.compareCluster(ctx, p); err != nil {
		return nil, err
	}
	if r.options.DryRun {
		if text := lock.AtWork(ctx, f); text != "" {
			fleet.Warn(f.Sink, text+": what it changes may be in this plan")
		}
	}
	if r.change != nil {
		if p.From = r.change.From; r.change.Back {
			p.From = r.change.To
		}
	}
	if fleet.HasServed(f) && !r.takingOver {
		plan.SumUpPrograms(p)
	}
	p.Risks = r.risks(p)
	if p.Steps, err = r.steps(ctx, p); err != nil {
		return nil, err
	}
	return p, step.Estimate(f.Dir, p.Steps)
}

// observe reads the facts of the machines and the members of etcd. It refuses a cluster that must not be changed.
func (r *Apply) observe(ctx context.Context) (err error) {
	f := r.fleet
	if err := f.EachStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.Observe(ctx) }); err != nil {
		return err
	}
	f.Drop((*fleet.Machine).Skipped)
	if err := journal.GuardMachines(f); err != nil {
		return err
	}
	if r.takingOver, err = takeover.Find(ctx, f, r.options.TakeOver); err != nil {
		return err
	}
	if err := r.ensureCerts(ctx); err != nil {
		return err
	}
	if r.down = rollout.FindOutage(ctx, f); ctx.Err() != nil {
		return ctx.Err()
	}
	nodesUnknown, err := r.recall(ctx)
	if err != nil {
		return err
	}
	if err := defaultExternalIPs(f); err != nil {
		return err
	}
	entries, err := membership.LoadEntries(ctx, f)
	if err != nil {
		return err
	}
	if err := lock.GuardFacts(f, r.options.DryRun); err != nil {
		return err
	}
	down := r.down != nil
	if err := errors.Join(r.mode.guardEmpty(f, r.takingOver), guardData(f, r.options.DataLost, down), guardRecovered(ctx, f, down)); err != nil {
		return err
	}
	if err := r.guardVersion(); err != nil {
		return err
	}
	if r.takingOver {
		r.members = membership.NoChanges(f, entries)
	} else if r.members, err = r.mode.compareMembers(ctx, f, entries); err != nil {
		return err
	}
	r.removal = membership.NewRemoval(r.members, r.options.Forget)
	r.removal.AppliedUnknown = nodesUnknown
	r.reuse, err = keys.GuardReuse(ctx, f, r.options.AllowReuse)
	return err
}

// compareMachines computes the desired state, and adds to p how each declared machine differs from it.
func (r *Apply) compareMachines(ctx context.Context, p *plan.Plan) (err error) {
	f := r.fleet
	if p.Warnings, err = fleet.Preflight(f, f.Machines); err != nil {
		return err
	}
	if f.Bundle.Manifest().Format < bundle.HardenedFormat {
		p.Warnings = slices.Insert(p.Warnings, 0, "the bundle is older than some protections against workers and tenants: "+
			"use a bundle of this release, or make one with slipway bundle build")
	}
	if r.desired, err = desired.Read(f, r.members.Entries); err != nil {
		return err
	}
	r.desired.TakingOver = r.takingOver
	if err := desired.CompareAll(ctx, f, r.desired); err != nil {
		return err
	}
	f.Drop((*fleet.Machine).Skipped)
	for _, m := range f.Machines {
		p.Nodes = append(p.Nodes, plan.Node{
			Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(), Changes: m.Changes,
		})
	}
	if r.takingOver {
		return takeover.Guard(ctx, f, p)
	}
	return r.rollout().MayRollOut(ctx, r.down)
}

// compareCluster adds to p the nodes that leave, and the changes of objects, of etcd's members and of the record.
func (r *Apply) compareCluster(ctx context.Context, p *plan.Plan) error {
	if err := r.removal.FindGone(ctx, p); err != nil {
		return err
	}
	if r.down != nil {
		p.Warnings = append(p.Warnings, "the cluster's objects could not be compared: "+r.down.Error())
	} else if err := r.compareAPI(ctx, p); err != nil {
		return err
	}
	if r.takingOver {
		if err := takeover.ReplacedObjects(ctx, r.fleet, p); err != nil {
			return err
		}
	}
	r.members.PlanMembers(p)
	if err := errors.Join(r.guardSkipped(p), r.compareManifests(ctx, p)); err != nil {
		return err
	}
	return r.compareRecord(p)
}
