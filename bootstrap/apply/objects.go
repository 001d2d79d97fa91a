package apply

import (
	"context"
	"fmt"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/podnetwork"
	"github.com/slipway/slipway/internal/plan"
)

// compareAPI adds to p all that only the API can tell, apart from the user's manifests.
func (r *Apply) compareAPI(ctx context.Context, p *plan.Plan) (err error) {
	if err := install.ObserveObjects(ctx, r.fleet, r.desired, p); err != nil {
		return err
	}
	if err := r.comparePolicies(ctx, p); err != nil {
		return err
	}
	if !fleet.HasServed(r.fleet) {
		return nil
	}
	if err := r.compareExternalIPs(ctx, p); err != nil {
		return err
	}
	if err := membership.FindLosses(ctx, r.fleet, p); err != nil || r.takingOver {
		return err
	}
	r.network, err = podnetwork.Find(r.fleet.Cluster, p)
	return err
}

// endOutage waits for the control planes that this run has started, and calls compareAPI. The plan could not show what
// that finds, so the run ends if there is a risk, or if a change of the network would need a step.
func (r *Apply) endOutage(ctx context.Context) error {
	if err := r.rollout().WaitControlPlanes(ctx); err != nil {
		return err
	}
	p := new(plan.Plan)
	r.removal.PlanGone(p)
	if err := r.compareAPI(ctx, p); err != nil {
		return err
	}
	unplanned := apiRisks(r, p)
	if len(unplanned) == 0 && r.network != nil {
		unplanned = []string{"The settings of the pod network change"}
	}
	if len(unplanned) > 0 {
		return fmt.Errorf("the control planes run again, but the plan could not show these changes: %s. "+
			"Run the same command again to make them", strings.Join(unplanned, "; "))
	}
	return r.guardSkipped(p)
}
