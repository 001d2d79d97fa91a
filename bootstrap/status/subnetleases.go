package status

import (
	"context"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// statusSubnetLeases reports the nodes to whose pods flannel sends nothing.
func statusSubnetLeases(ctx context.Context, client *kube.Client, s *status.Status) {
	ignored, err := client.IgnoredLeases(ctx)
	if err != nil {
		s.Problems = append(s.Problems, fromError(err))
	}
	for _, r := range ignored {
		s.Problems = append(s.Problems, check.Problem{
			Topic: check.TopicSubnetLease, Node: r.Node,
			What: "flannel ignores its lease", Evidence: []string{r.Reason}, Remedy: r.Remedy,
		})
	}
}
