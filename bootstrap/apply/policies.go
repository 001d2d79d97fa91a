package apply

import (
	"context"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/plan"
)

// comparePolicies finds the NetworkPolicies that this apply starts or stops to enforce. Helm charts often bring some that nobody has ever tried.
func (r *Apply) comparePolicies(ctx context.Context, p *plan.Plan) error {
	r.policyRisks = nil
	if len(p.Objects) == 0 || !fleet.HasServed(r.fleet) {
		return nil
	}
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	enforced, err := client.DaemonSetHasFlag(ctx, components.PolicyDaemonSet, components.PolicyFlag)
	if err != nil || enforced == r.fleet.Cluster.Network.EnforcesPolicies() {
		return err
	}
	names, err := client.NetworkPolicies(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	effect := "take effect, and connections that they forbid are closed (to prevent this, write policies = false in the network block)"
	if enforced {
		effect = "are no longer enforced, so their pods are open to all"
	}
	r.policyRisks = []string{"These NetworkPolicies " + effect + ": " + strings.Join(names, ", ")}
	p.Warnings = append(p.Warnings, r.policyRisks...)
	return nil
}
