package status

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// statusNoNetwork reports whether the user has yet to bring a pod network. That is one problem, and not one of each node.
func statusNoNetwork(ctx context.Context, f *fleet.Fleet, s *status.Status) bool {
	var missing *install.NoNetworkError
	if err := install.RequireNetwork(ctx, f); errors.As(err, &missing) {
		s.Problems = append(s.Problems, fromMessage("", missing.Error(), missing.Remedy()))
	} else if err != nil {
		s.Problems = append(s.Problems, fromError(err))
	}
	return missing != nil
}

func notReadyRemedy(f *fleet.Fleet, n kube.NodeInfo) string {
	if !f.Cluster.Network.HasFlannel() && kube.LacksNetwork(n.NotReady) {
		return "your own pod network has not configured it: kubectl get pods -A -o wide"
	}
	return "journalctl -u kubelet on the machine"
}
