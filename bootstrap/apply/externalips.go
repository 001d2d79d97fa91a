package apply

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// compareExternalIPs adds to p the Services with externalIPs that the cluster would refuse if they were new. The apply
// that brings the admission policy asks about them first.
func (a *Apply) compareExternalIPs(ctx context.Context, p *plan.Plan) error {
	client, err := a.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	used, err := client.ExternalIPs(ctx)
	warnings := externalIPWarnings(a.fleet.Cluster, used)
	p.Warnings = append(p.Warnings, warnings...)
	if slices.ContainsFunc(p.Objects, func(o plan.Object) bool {
		return o.ID == "ValidatingAdmissionPolicy "+components.ExternalIPsPolicy && o.Action == node.Create
	}) {
		a.policyRisks = append(a.policyRisks, warnings...)
	}
	return err
}

func externalIPWarnings(c *config.Cluster, used []kube.ExternalIP) (warnings []string) {
	reserved := components.ReservedRanges(c)
	var own, others []string
	for _, u := range used {
		declared := slices.ContainsFunc(c.Nodes, func(n config.Node) bool { return n.Address == u.Address })
		if u.OfNode || declared || slices.ContainsFunc(reserved, func(r netip.Prefix) bool { return r.Contains(u.Address) }) {
			own = append(own, u.String())
		} else if !c.Network.ExternalIPs {
			others = append(others, u.String())
		}
	}
	if len(own) > 0 {
		warnings = append(warnings, "These Services take the traffic to addresses of the cluster itself. They keep working, "+
			"but cannot get more ports or be created again: "+strings.Join(sanitize.Lines(own, len(own)), "; "))
	}
	if len(others) > 0 {
		warnings = append(warnings,
			"These Services have externalIPs. They keep working, but cannot get more addresses or be created again "+
				"without external_ips = true in the network block: "+strings.Join(sanitize.Lines(others, len(others)), "; "))
	}
	return warnings
}
