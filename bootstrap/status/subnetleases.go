package status

import (
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// statusSubnetLeases reports the nodes to whose pods flannel sends nothing.
func statusSubnetLeases(o *kube.Overview, s *status.Status) {
	for _, r := range o.IgnoredLeases {
		s.Problems = append(s.Problems, check.Problem{
			Topic: check.TopicSubnetLease, Node: r.Node,
			What: "flannel ignores its lease", Evidence: []string{r.Reason}, Remedy: r.Remedy,
		})
	}
}
