package apply

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/plan"
)

// Risks says what of a plan an operator should agree to: nodes that leave, programs of a running control plane that start again with another
// image or other flags, changes of the network, and objects of the user's that cannot be made again from their files. What apply does by itself, such as renewing
// certificates or repairing a machine, is no risk, so that a regular apply never has to ask.
func (r *Apply) Risks(p *plan.Plan) (risks []string) {
	var leaving, changing []string
	for _, m := range r.removal.Gone {
		if m.Left == "" { // the others have left before, and are only cleaned
			leaving = append(leaving, m.Node.Name)
		}
	}
	for _, n := range r.Cluster.ControlPlanes() {
		if slices.ContainsFunc(p.Programs, func(changed plan.Program) bool { return slices.Contains(changed.Nodes, n.Name) }) {
			changing = append(changing, n.Name)
		}
	}
	if len(leaving) > 0 {
		risks = append(risks, "These nodes leave the cluster, and their machines are cleaned: "+strings.Join(leaving, ", "))
	}
	risks = append(risks, r.Network.Risks()...)
	if len(changing) > 0 {
		risks = append(risks, "These control planes restart programs with another version or other flags, one machine at a time: "+strings.Join(changing, ", "))
	}
	if r.manifests != nil {
		if lasting := r.manifests.Lasting(); len(lasting) > 0 {
			risks = append(risks, "These objects left your manifests. They are deleted for good, with everything that is in them or belongs to them: "+strings.Join(lasting, ", "))
		}
	}
	if r.policyRisk != "" {
		risks = append(risks, r.policyRisk)
	}
	return risks
}
