package status

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

// statusNoNetwork reports whether the user has yet to bring a pod network. That is one problem, and not one of each node.
func statusNoNetwork(ctx context.Context, f *fleet.Fleet, s *status.Status) bool {
	err := install.RequireNetwork(ctx, f)
	missing := errors.Is(err, install.ErrNoNetwork)
	if missing {
		s.Problems = append(s.Problems, fromMessage("", err.Error(), exit.Remedy(err)))
	} else if err != nil {
		s.Problems = append(s.Problems, fromError(err))
	}
	return missing
}

func notReadyRemedy(f *fleet.Fleet, n kube.NodeInfo) string {
	if !f.Cluster.Network.HasFlannel() && kube.IsNetworkNotReady(n.NotReady) {
		return "your own pod network has not configured it: kubectl get pods -A -o wide"
	}
	return "journalctl -u kubelet on the machine"
}
