package status

import (
	"context"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// statusSubnetLeases reports the nodes to whose pods flannel sends nothing.
func statusSubnetLeases(ctx context.Context, client *kube.Client, s *status.Status) {
	ignored, err := client.IgnoredLeases(ctx)
	if err != nil {
		s.Problems = append(s.Problems, status.Problem{What: err.Error()})
	}
	for _, r := range ignored {
		s.Problems = append(s.Problems, status.Problem{
			About: status.AboutSubnetLease, Node: r.Node, What: "flannel ignores its lease: " + r.Reason, Remedy: r.Remedy,
		})
	}
}
