package apply

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// steps returns the steps of p, in their order. There are none if the cluster is as declared and healthy.
func (r *Apply) steps(ctx context.Context, p *plan.Plan) ([]plan.Step, error) {
	f := r.fleet
	ready := step.New("ready", "every node, kube-system and the endpoint are waited for",
		func(ctx context.Context) error { return install.WaitReady(ctx, f, r.desired, "") })
	if r.onlyWaits(p) {
		return ready, nil
	}
	if r.isIdle(p) && r.history.log.Matches(r.history.inputs) && install.Settled(ctx, f, r.desired) == nil {
		return nil, nil
	}

	// The load balancers must know a control plane that leaves for as long as its keepalived runs. So the machines
	// first get an interim state that includes it.
	interim, leaving := r.desired, r.members.StillRunning()
	var forget []plan.Step
	var err error
	if len(leaving) > 0 {
		interim = desired.WithNodes(r.desired, leaving)
		if forget, err = r.compareInterim(ctx, interim, leaving); err != nil {
			return nil, err
		}
	}
	registered := r.registered(ctx)
	machines, err := r.machineSteps(ctx, interim, registered)
	if err != nil {
		return nil, err
	}
	return slices.Concat(
		step.If(r.takingOver, takeover.BeginStep(f, interim)),
		step.If(!r.snapshotWaits(), r.rollout().SnapshotStep(r.members.ChangesMembers())),
		step.New("record", "the apply is recorded in the cluster, for other operators", r.beginRecord),
		r.members.RemoveDeadSteps(),
		machines,
		step.If(r.removal.AppliedUnknown, step.New("recall", "the nodes that were applied are read from the cluster", r.recallLate)),
		rejoinStep(f, registered),
		r.removal.Steps(r.guardRemoval),
		forget,
		step.If(!f.Cluster.Network.HasFlannel(), step.New("pod-network", "your manifests bring the pod network", r.bringNetwork)),
		ready,
		step.If(r.takingOver, takeover.FinishSteps(f, r.desired)),
		step.New("finish", "cordoned nodes are uncordoned, and the result is saved", r.finish),
		r.manifestsStep(p), // last, because they may fail without harm to the cluster
	), nil
}

// machineSteps returns the steps that give the machines their state, and apply the cluster's objects. Only a cluster
// that has never served is installed all at once. registered has the names of the Nodes, or is nil if those are unknown.
func (r *Apply) machineSteps(ctx context.Context, in *components.Input, registered map[string]bool) ([]plan.Step, error) {
	f, roll, changed := r.fleet, r.rollout(), fleet.Changed(r.fleet.Machines)
	if r.takingOver {
		return takeover.MachineSteps(ctx, f, in, changed), nil
	}
	if !fleet.HasServed(f) {
		return install.Steps(f, in, changed), nil
	}
	idle, err := roll.FindIdle(ctx, changed, r.down != nil)
	if err != nil {
		return nil, err
	}
	planes := roll.ControlPlaneSteps(changed, idle, func(m *fleet.Machine) string { return install.DescribeRestarts(m.Changes) })
	workers := roll.WorkerSteps(changed, func(m *fleet.Machine) bool {
		return install.NeedsRollout(m.Changes) && (registered[m.Node.Name] || registered == nil && m.Facts.Cluster != "")
	})
	var outage []plan.Step
	if r.down != nil { // the control planes start before anything else
		later := func(m *fleet.Machine) bool { return m.Node.Role == config.Worker || r.members.Joins(m) }
		first := slices.DeleteFunc(slices.Clone(changed), later)
		outage = slices.Concat(
			install.SendStep(f, first),
			planes,
			step.New("control-plane", "waited for, since no API server answers; then the cluster's objects are compared", r.endOutage),
			step.If(r.snapshotWaits(), roll.SnapshotStep(false)),
		)
		planes, changed = nil, slices.DeleteFunc(changed, func(m *fleet.Machine) bool { return !later(m) })
	}
	return slices.Concat(
		outage,
		install.SendStep(f, changed),
		install.ImagesStep(f, changed),
		step.If(roll.Back(), workers), // no kubelet may be newer than an API server
		planes,
		r.members.JoinSteps(in),
		r.network.Step(f, in),
		install.ObjectsStep(f, in),
		step.If(r.change != nil, step.New("addons", "the pods of kube-system are waited for",
			func(ctx context.Context) error { return install.WaitSystem(ctx, f, in) })),
		step.If(!roll.Back(), workers),
	), nil
}

// snapshotWaits reports whether the snapshot of a change of version can be taken only after an outage has ended.
// Members never change without one.
func (r *Apply) snapshotWaits() bool { return r.down != nil && !r.members.ChangesMembers() }

// isIdle reports whether p changes nothing, and no earlier operation is unfinished.
func (r *Apply) isIdle(p *plan.Plan) bool {
	locked := slices.ContainsFunc(r.fleet.Machines, func(m *fleet.Machine) bool { return m.Facts.Operation != nil })
	return p.Empty() && !r.takingOver && r.change == nil && !locked && len(r.options.Forget) == 0
}

// onlyWaits reports whether p comes from an old file that makes no difference. That file must not be recorded.
func (r *Apply) onlyWaits(p *plan.Plan) bool { return r.isIdle(p) && len(r.history.reverts) > 0 }

// registered returns the names of the Nodes, or nil if no API server answers.
func (r *Apply) registered(ctx context.Context) map[string]bool {
	if r.down != nil || !fleet.HasServed(r.fleet) {
		return nil
	}
	names, err := fleet.Registered(ctx, r.fleet)
	if err != nil {
		return nil // the steps then assume the worst, and ask again
	}
	return names
}

// finish ends a change of version, and notes that the cluster runs.
func (r *Apply) finish(ctx context.Context) error {
	if err := r.rollout().Finish(ctx); err != nil {
		return err
	}
	return r.mode.markApplied(ctx, r.fleet, r.desired)
}
