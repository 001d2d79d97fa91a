package status

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// statusPolicies names the nodes that are Ready although their enforcer of NetworkPolicies is not.
func statusPolicies(f *fleet.Fleet, mode mode, o *kube.Overview, s *status.Status) {
	if !f.Cluster.Network.EnforcesPolicies() {
		return
	}
	enforcing := o.NodesReadyWithFlag(components.PolicyDaemonSet, components.PolicyFlag)
	var down []string
	for _, n := range s.Nodes {
		if n.Ready && !slices.Contains(enforcing, n.Name) {
			down = append(down, n.Name)
		}
	}
	if len(down) > 0 {
		s.Problems = append(s.Problems, check.Problem{
			Topic: check.TopicPolicies, Nodes: down,
			What:     "the enforcer of NetworkPolicies is not ready on " + strings.Join(sanitize.Abbreviate(down, 10), ", "),
			Evidence: []string{"the rules there do not follow changes, and new pods may wait"},
			Remedy: "kubectl -n kube-system logs -l k8s-app=" + components.PolicyDaemonSet + " --prefix shows why; " +
				mode.repairRemedy("installs it if it is missing"),
		})
	}
}
