package apply

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/apply/decide"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/view"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// upgradeSteps returns the steps that change a cluster that has served, machine by machine: to another version, back to
// the last one, or to other settings and nodes.
func (a *Apply) upgradeSteps(p *plan.Plan) []plan.Step {
	via, changed := a.via, reach.WithChanges(a.via.Machines)
	return slices.Concat(
		a.beginSteps(),
		a.formatSteps(),
		install.FirewallStep(via, changed),
		a.outageSteps(changed),
		a.removeDeadSteps(),
		a.reinstalledStep(),
		a.controlPlaneSteps(changed),
		a.objectSteps(p, changed),
		a.workerSteps(changed),
		a.endSteps(p, nil),
	)
}

// controlPlaneSteps returns the steps that give the changed machines their programs and images, and then change the control
// planes and load balancers one by one, and etcd's minor version last. A rollback begins with the workers.
func (a *Apply) controlPlaneSteps(changed []*reach.Machine) []plan.Step {
	via, roll, in := a.via, a.rollout(), a.input()
	_, changed = a.splitRestoredWorkers(changed)
	_, changed = a.splitOutage(changed)
	restartsEtcd := func(m *reach.Machine) bool { return a.serves(m) && roll.RestartsEtcd(m) }
	return slices.Concat(
		install.SendStep(via, changed),
		install.ImagesStep(via, changed),
		roll.WorkerSteps(where(changed, in.GoesFirst), byView(in.Disrupts)),
		step.If(!a.etcd.GoesBack() && (a.etcd != nil || slices.ContainsFunc(changed, restartsEtcd)), a.members.VoteSteps(a.interim)),
		a.restartSteps(changed),
		step.If(!a.etcd.ConvertsFirst(a.idle), roll.ConvertStep()),
		roll.EtcdSteps(),
		a.alarmStep(), // all members have their quota by now, and the rest needs writes
	)
}

// restartSteps returns the steps that change the control planes and load balancers among changed. Those that do not serve
// come first, and all at once.
func (a *Apply) restartSteps(changed []*reach.Machine) []plan.Step {
	idle, _ := reach.Partition(changed, reach.Names(a.idle))
	return a.rollout().ControlPlaneSteps(changed, idle, func(m *reach.Machine) string { return node.DescribeRestarts(m.Changes) })
}

// objectSteps returns the steps that add the new control planes, and apply the cluster's objects.
func (a *Apply) objectSteps(p *plan.Plan, changed []*reach.Machine) []plan.Step {
	// In a change of version, a new control plane has only the images of the objects that are still to come.
	join, joinsLate := a.members.JoinSteps(a.interim), a.change != nil
	restored, _ := a.splitRestoredWorkers(changed)
	return slices.Concat(
		step.If(!joinsLate, join),
		step.If(decide.RetiresData(p), a.backupStep()),
		a.network.Step(a.via, a.interim),
		step.If(!a.leavesObjects, a.overrulable(a.rollout().ObjectsStep(a.interim))),
		step.If(joinsLate, join),
		a.restoredWorkerSteps(restored),
	)
}

// workerSteps returns the steps that change the workers in batches.
func (a *Apply) workerSteps(changed []*reach.Machine) []plan.Step {
	in := a.input()
	_, changed = a.splitRestoredWorkers(changed)
	return slices.Concat(
		step.If(a.change != nil, step.New("addons", "the pods of kube-system are waited for",
			func(ctx context.Context) error { return install.WaitSystem(ctx, a.via, a.interim) })),
		a.rollout().WorkerSteps(slices.DeleteFunc(slices.Clone(changed), byView(in.GoesFirst)), byView(in.Disrupts)),
	)
}

// serves reports whether clients may depend on m, which changes.
func (a *Apply) serves(m *reach.Machine) bool {
	return !a.members.Joins(m) && !slices.Contains(a.idle, m)
}

// byView turns a test of what was seen into a test of a machine.
func byView(test func(view.Machine) bool) func(*reach.Machine) bool {
	return func(m *reach.Machine) bool { return test(m.Machine) }
}

// where returns the machines for which keep is true.
func where(machines []*reach.Machine, keep func(view.Machine) bool) []*reach.Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *reach.Machine) bool { return !keep(m.Machine) })
}
