package apply

import (
	"context"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// describeUnprotectedPods returns a warning if flannel runs without the enforcer, which also ties pods to their addresses.
func describeUnprotectedPods(n config.Network) []string {
	if !n.HasFlannel() || n.EnforcesPolicies() {
		return nil
	}
	return []string{"with policies = false, a pod can also forge addresses, and take the traffic of other pods on its node. " +
		"If you do not trust all pods, remove that line from the network block"}
}

// comparePolicies finds the NetworkPolicies that this apply starts or stops enforcing. Helm charts often include
// untested ones.
func (a *Apply) comparePolicies(ctx context.Context, p *plan.Plan) error {
	a.policyRisks = nil
	if len(p.Objects) == 0 || !fleet.HasServed(a.fleet) {
		return nil
	}
	client, err := a.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	enforced, err := client.DaemonSetHasFlag(ctx, components.PolicyDaemonSet, components.PolicyFlag)
	if err != nil || enforced == a.fleet.Cluster.Network.EnforcesPolicies() {
		return err
	}
	names, err := client.NetworkPolicies(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	effect := "take effect, and connections that they forbid are closed (to prevent this, " +
		"write policies = false in the network block)"
	if enforced {
		effect = "are no longer enforced, so their pods are open to all"
	}
	a.policyRisks = []string{"These NetworkPolicies " + effect + ": " + strings.Join(names, ", ")}
	p.Warnings = append(p.Warnings, a.policyRisks...)
	return nil
}
