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
func compareAPI(ctx context.Context, r *Apply, p *plan.Plan) (err error) {
	if err := install.ObserveObjects(ctx, r.Fleet, p); err != nil {
		return err
	}
	if err := r.comparePolicies(ctx, p); err != nil {
		return err
	}
	if !fleet.HasServed(r.Fleet) {
		return nil
	}
	if err := r.compareExternalIPs(ctx, p); err != nil {
		return err
	}
	if err := membership.FindLosses(ctx, r.Fleet, p); err != nil || r.TakingOver {
		return err
	}
	r.Network, err = podnetwork.Find(r.Cluster, p)
	return err
}

// compareAfterOutage calls compareAPI once this run has started the control planes. The operator could not agree to
// what it finds, so any risk ends the run.
func compareAfterOutage(ctx context.Context, r *Apply) error {
	p := new(plan.Plan)
	r.removal.PlanGone(p)
	if err := compareAPI(ctx, r, p); err != nil {
		return err
	}
	if risks := apiRisks(r, p); len(risks) > 0 {
		return fmt.Errorf("the control planes run again, but the plan could not show these changes: %s. "+
			"Run the same command again to make them", strings.Join(risks, "; "))
	}
	return r.skip.guardSkipped(p)
}
