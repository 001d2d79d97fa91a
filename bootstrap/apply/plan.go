package apply

import (
	"cmp"
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/readdress"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
)

// compare observes the cluster, compares it with the cluster file, and returns the changes and the steps that make them.
// It changes nothing on a machine, except that it leaves the slipway binary in /var/lib/slipway.
func (a *Apply) compare(ctx context.Context) (_ *plan.Plan, err error) {
	f := a.fleet
	digest, err := a.readManifests()
	if err != nil {
		return nil, err
	}
	if err := a.readRecord(ctx); err != nil {
		return nil, err
	}
	if err := a.changeKeys(ctx); err != nil {
		return nil, err
	}
	if err := a.guardFile(); err != nil {
		return nil, err
	}
	if err := f.OpenBundle(); err != nil {
		return nil, err
	}
	if err := a.guardSettings(ctx); err != nil {
		return nil, err
	}
	if digest, err = a.readCharts(ctx, digest); err != nil {
		return nil, err
	}
	if err := a.connect(ctx); err != nil {
		return nil, err
	}
	if err := fleet.EnsureKeys(ctx, f, a.options.TakeOver); err != nil {
		return nil, err
	}
	if err := a.observe(ctx); err != nil {
		return nil, err
	}
	p := &plan.Plan{
		Format: plan.FormatVersion, Cluster: f.Cluster.Name, ID: f.Certs.ClusterID(),
		Kubernetes: f.Cluster.Kubernetes, Spec: f.Certs.KeyedDigest(digest),
	}
	if err := a.compareMachines(ctx, p); err != nil {
		return nil, err
	}
	if err := a.compareCluster(ctx, p); err != nil {
		return nil, err
	}
	if a.options.DryRun {
		if text := lock.DescribeHolder(ctx, f); text != "" {
			fleet.Warn(f.Sink, text+": what it changes may be in this plan")
		}
	}
	if a.change != nil {
		if p.From = a.change.From; a.change.Back {
			p.From = a.change.To
		}
	}
	if fleet.HasServed(f) && !a.takingOver {
		plan.SummarizePrograms(p)
	}
	p.Risks = a.risks(p)
	if err := a.guardOnlyKeys(p); err != nil {
		return nil, err
	}
	if p.Steps, err = a.steps(ctx, p); err != nil {
		return nil, err
	}
	outages, err := a.rollout().Outages(ctx, p.Steps)
	if err != nil {
		return nil, err
	}
	p.Warnings = append(p.Warnings, outages...)
	return p, nil
}

// observe reads the facts of the machines and the members of etcd. It refuses a cluster that must not be changed.
func (a *Apply) observe(ctx context.Context) (err error) {
	f := a.fleet
	if err := f.RunParallelStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error {
		return m.Observe(ctx)
	}); err != nil {
		return err
	}
	f.Drop((*fleet.Machine).Skipped)
	if err := journal.GuardMachines(f); err != nil {
		return err
	}
	if a.takingOver, err = takeover.Find(ctx, f, a.options.TakeOver); err != nil {
		return err
	}
	if err := a.ensureCerts(ctx); err != nil {
		return err
	}
	if a.down = rollout.FindOutage(ctx, f); ctx.Err() != nil {
		return ctx.Err()
	}
	if err := a.mode.recall(ctx, a); err != nil {
		return err
	}
	if a.moves, err = readdress.Find(ctx, f); err != nil {
		return err
	}
	entries, err := membership.LoadEntries(ctx, f)
	if err != nil {
		return err
	}
	if err := lock.GuardFacts(f, a.options.DryRun); err != nil {
		return err
	}
	down := a.down != nil
	if err := errors.Join(a.mode.guardEmpty(f, a.takingOver), guardData(f, a.options.DataLost, down),
		guardInterruptedRecovery(ctx, f, down)); err != nil {
		return err
	}
	if err := cmp.Or(a.guardVersion(), a.guardMoves()); err != nil {
		return err
	}
	if a.takingOver {
		a.members = membership.NoChanges(f, entries)
	} else if a.members, err = a.mode.compareMembers(ctx, f, entries); err != nil {
		return err
	}
	if a.members.Deferred != nil && !down { // an API server has answered a moment ago
		return exit.Wrap(a.members.Deferred).WithRemedy("run the same command again")
	}
	a.removal = membership.NewRemoval(a.members, a.options.Forget)
	a.removal.KeepAddresses = a.moves.Any() && fleet.HasServed(f)
	if err := keys.AdmitNodes(f, a.options.AllowReuse); err != nil {
		return err
	}
	a.reuse, err = keys.GuardReuse(ctx, f, a.options.AllowReuse)
	return err
}

// compareMachines computes the desired state, and adds to p how each declared machine differs from it.
func (a *Apply) compareMachines(ctx context.Context, p *plan.Plan) (err error) {
	f := a.fleet
	if p.Warnings, err = fleet.Preflight(f, f.Machines); err != nil {
		return err
	}
	p.Warnings = append(p.Warnings, describeUnprotectedPods(f.Cluster.Network)...)
	if a.desired, err = desired.Read(ctx, f, a.members.Entries); err != nil {
		return err
	}
	a.desired.TakingOver = a.takingOver
	if err := desired.CompareAll(ctx, f, a.desired); err != nil {
		return err
	}
	f.Drop((*fleet.Machine).Skipped)
	for _, m := range f.Machines {
		p.Nodes = append(p.Nodes, plan.Node{
			Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(), Changes: m.Changes,
		})
	}
	if a.takingOver {
		return takeover.Guard(ctx, f, p)
	}
	if a.down == nil && fleet.HasServed(f) {
		if err := a.observeNodes(ctx); err != nil {
			return err
		}
	}
	return a.rollout().Preflight(ctx, a.down)
}

// compareCluster adds to p the nodes that leave, and the changes of objects, of etcd's members and of the record.
func (a *Apply) compareCluster(ctx context.Context, p *plan.Plan) error {
	if err := a.removal.FindGone(ctx, p); err != nil {
		return err
	}
	if a.down != nil {
		p.Warnings = append(p.Warnings, "the cluster's objects could not be compared: "+a.down.Error())
	} else if err := a.compareObjects(ctx, p); err != nil {
		return err
	}
	if a.takingOver {
		others := len(p.Objects)
		if err := takeover.PlanDeletions(ctx, a.fleet, p); err != nil {
			return err
		}
		a.kubeadmObjects = p.Objects[others:]
	}
	planDeletedNodes(a.fleet, a.nodeNames(ctx), p)
	a.members.PlanMembers(p)
	p.Warnings = append(p.Warnings, a.moves.Describe()...)
	if err := fleet.Overrule(ctx, a.fleet, a.guardAway(ctx, p)); err != nil {
		return err
	}
	if err := errors.Join(a.guardSkipped(ctx, p), a.guardMoves(), a.compareManifests(ctx, p)); err != nil {
		return err
	}
	return a.compareRecord(p)
}
