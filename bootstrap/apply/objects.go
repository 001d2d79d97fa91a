package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/podnetwork"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/plan"
)

// compareAPI adds to p the changes that only the API can show, apart from those of the user's manifests.
func (a *Apply) compareAPI(ctx context.Context, p *plan.Plan) (err error) {
	if err := install.ObserveObjects(ctx, a.fleet, a.desired, p); err != nil {
		return err
	}
	if err := a.comparePolicies(ctx, p); err != nil {
		return err
	}
	if !fleet.HasServed(a.fleet) {
		return nil
	}
	if a.fleet.LocalNode == "" { // init creates them with its first token
		if err := declaration.PlanApproverConfigMaps(ctx, a.fleet, p); err != nil {
			return err
		}
	}
	if err := a.compareExternalIPs(ctx, p); err != nil {
		return err
	}
	if err := membership.FindLosses(ctx, a.fleet, p); err != nil || a.takingOver {
		return err
	}
	if err := a.compareReinstalled(ctx, p); err != nil {
		return err
	}
	a.network, err = podnetwork.Find(a.fleet.Cluster, p)
	return err
}

// endOutage waits for the control planes that this run has started, and calls compareAPI. The plan could not show what
// that finds, so the run ends if there is a risk, or if a change of the network or a drain would need a step.
func (a *Apply) endOutage(ctx context.Context) (err error) {
	if err := a.rollout().WaitControlPlanes(ctx); err != nil {
		return err
	}
	a.reuse.WarnLate(ctx, a.fleet)
	p := new(plan.Plan)
	a.removal.PlanGone(p)
	if err := a.compareAPI(ctx, p); err != nil {
		return err
	}
	for _, text := range p.Warnings {
		fleet.Warn(a.fleet.Sink, text)
	}
	unplanned := plan.Texts(apiRisks(a, p))
	if len(unplanned) == 0 && a.network != nil {
		unplanned = []string{"The settings of the pod network change"}
	}
	roll := a.rollout()
	if roll.Nodes, err = rollout.ObserveNodes(ctx, a.fleet); err != nil {
		return err
	}
	if slices.ContainsFunc(a.fleet.Machines, roll.CatchesUp) {
		unplanned = append(unplanned, "Workers that have missed a change of version are drained")
	}
	if len(unplanned) > 0 {
		return fmt.Errorf("the control planes run again, but the plan could not show these changes: %s. "+
			"Run the same command again to make them", strings.Join(unplanned, "; "))
	}
	return a.guardSkipped(ctx, p)
}
