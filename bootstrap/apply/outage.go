package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/apply/decide"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// outageSteps returns the steps that start the control planes before anything else, if no API server answers.
func (a *Apply) outageSteps(changed []*reach.Machine) []plan.Step {
	first, _ := a.splitOutage(changed)
	return step.If(a.down != nil, slices.Concat(
		install.SendStep(a.via, first),
		a.restartSteps(first),
		a.members.AfterOutageStep(a.saveProgress),
		step.New("control-plane", "waited for, since no API server answers; then the cluster's objects are compared", a.endOutage),
		step.If(a.snapshotWaits(), a.rollout().SnapshotStep(false)),
	))
}

// splitOutage separates the machines that [Apply.outageSteps] changes from the others.
func (a *Apply) splitOutage(changed []*reach.Machine) (first, later []*reach.Machine) {
	for _, m := range changed {
		if a.down != nil && m.Node.Role != config.Worker && !a.members.Joins(m) {
			first = append(first, m)
		} else {
			later = append(later, m)
		}
	}
	return first, later
}

// snapshotWaits reports whether the snapshot of a change of version can be taken only after an outage has ended.
// Members never change without one.
func (a *Apply) snapshotWaits() bool { return a.down != nil && !a.members.ChangesMembers() }

// endOutage waits for the control planes that this run has started, and calls compareAPI. The plan could not show what
// that finds, so the run ends if there is a risk, or if a change of the network or a drain would need a step.
func (a *Apply) endOutage(ctx context.Context) (err error) {
	if err := a.rollout().WaitControlPlanes(ctx); err != nil {
		return err
	}
	if err := a.announceLate(ctx); err != nil {
		return err
	}
	p := new(plan.Plan)
	a.removal.PlanGone(p)
	if err := a.compareAPI(ctx, p); err != nil {
		return err
	}
	for _, text := range p.Warnings {
		event.Warn(a.via.Sink, text)
	}
	unplanned := plan.Texts(a.unconfirmed(a.input().ObjectRisks(p)))
	if len(unplanned) == 0 && a.network != nil {
		unplanned = []string{"The settings of the pod network change"}
	}
	roll := a.rollout()
	if roll.Nodes, err = rollout.ObserveNodes(ctx, a.via); err != nil {
		return err
	}
	if !a.isRestored() && slices.ContainsFunc(a.via.Machines, roll.CatchesUp) {
		unplanned = append(unplanned, "Workers that get another version are drained")
	}
	if len(unplanned) > 0 {
		return fmt.Errorf("the control planes run again, but the plan could not show these changes: %s. "+
			"Run the same command again to make them", strings.Join(unplanned, "; "))
	}
	if err := roll.CheckDrains(ctx); err != nil {
		return err
	}
	return a.guardSkipped(ctx, p)
}

// saveProgress saves what was applied so far, in the state directory and in the cluster's record.
func (a *Apply) saveProgress(ctx context.Context) error {
	if err := a.removal.SaveApplied(a.rollout().Applied()); err != nil {
		return err
	}
	return a.recordProgress(ctx)
}

// describeOutages returns warnings about steps that stop the API, or that an outage puts out of their order.
func (a *Apply) describeOutages() []string {
	warnings := a.etcdOutage()
	if a.down != nil && slices.ContainsFunc(reach.View(reach.WithChanges(a.via.Machines)).WithRole(config.Worker), a.input().GoesFirst) {
		warnings = append(warnings, "no API server answers, so the control planes go back first. "+
			"The workers' kubelets are newer than they are for a while")
	}
	return warnings
}

// etcdOutage returns a warning if a member of etcd restarts that the quorum needs.
func (a *Apply) etcdOutage() []string {
	via, roll, changed := a.via, a.rollout(), slices.Clone(a.via.Machines)
	if a.takingOver || a.etcd.GoesBack() { // new members join afterwards
		return roll.OutageWarnings(changed, len(via.Cluster.ControlPlanes())-len(roll.Joining))
	}
	if !via.View().HasServed() {
		return nil
	}
	serving := slices.DeleteFunc(changed, func(m *reach.Machine) bool { return !a.serves(m) })
	return roll.OutageWarnings(serving, len(via.Cluster.ControlPlanes()))
}

// describeEffects adds to p what restarts, and what clients will notice of that.
func (a *Apply) describeEffects(p *plan.Plan) {
	if p.Creates || p.Empty() {
		return
	}
	plan.SummarizeRestarts(p)
	paused := slices.DeleteFunc(a.via.ControlPlanes(), func(m *reach.Machine) bool {
		return a.takingOver || !a.serves(m) || !a.rollout().StopsAPIServer(m)
	})
	if len(paused) > 0 {
		p.Restarts = append(p.Restarts, plan.Program{Name: layout.APIServer, Nodes: reach.Names(paused)})
	}
	course := decide.Course{EtcdOutage: a.etcdOutage(), Drained: a.rollout().Drains(p.Steps).Batches}
	for _, m := range slices.Concat(a.via.Machines, a.via.Former) {
		if m.ConnectErr == nil && a.serves(m) {
			course.Serving = append(course.Serving, m.Node)
		}
	}
	p.Effects = a.input().Effects(p, course)
}
