package apply

import (
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/plan"
)

// compareEtcd finds out whether etcd gets another minor version, and adds that risk to p. It must know the idle machines.
func (a *Apply) compareEtcd(ctx context.Context, p *plan.Plan) (err error) {
	if !a.via.View().HasServed() {
		return nil
	}
	if a.etcd, err = a.rollout().FindEtcdChange(ctx); err != nil {
		return err
	}
	if err := a.guardDowngrade(); err != nil {
		return err
	}
	a.cancelsDowngrade = !a.etcd.GoesBack() && a.down == nil && a.rollout().IsDowngrading(ctx)
	if a.takingOver { // the operator has agreed to that, and it replaces each machine's programs together
		p.Warnings = append(p.Warnings, plan.Texts(a.etcd.Risks())...)
		return nil
	}
	p.Risks = append(p.Risks, a.etcd.Risks()...)
	if a.moves.Any() {
		return nil
	}
	return a.etcd.Postpone(ctx, a.idle)
}

// guardDowngrade refuses a downgrade of etcd that could not end. It needs all members, and none can join meanwhile.
func (a *Apply) guardDowngrade() error {
	if !a.etcd.GoesBack() {
		return nil
	}
	what := "etcd goes back to " + kubeversion.MinorOf(a.etcd.To)
	for _, n := range a.via.Cluster.ControlPlanes() {
		if slices.Contains(reach.SkipDisconnected(a.via), n.Name) {
			return exit.Unfit(n.Name, "it does not answer, and all members must while "+what, remedy.Loss(n.Name))
		}
	}
	if a.moves.Any() {
		return exit.New(exit.Input, what+" with this bundle, and nodes have new addresses",
			"apply the addresses with the bundle that the cluster has, and then change the bundle")
	}
	leaving, joining := a.members.StillRunning(), a.members.Joining()
	if len(leaving) > 0 && len(joining) > 0 {
		return exit.New(exit.Input, fmt.Sprintf("%s, so no member can join until %s has left", what, config.JoinNodeNames(leaving)),
			fmt.Sprintf("for now, `delete node %q` from the file, and add it when this has ended", joining[0]))
	}
	return nil
}

// formatSteps returns the steps that prepare etcd's data for the bundle's version, before any machine changes.
func (a *Apply) formatSteps() []plan.Step {
	roll := a.rollout()
	return slices.Concat(step.If(a.cancelsDowngrade, roll.CancelStep()), step.If(a.etcd.ConvertsFirst(a.idle), roll.ConvertStep()))
}
