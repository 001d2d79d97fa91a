package takeover

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
)

// adoptNetwork lets new pods get their network from Slipway's flannel. A network of the user's keeps its configuration.
func adoptNetwork(ctx context.Context, f *fleet.Fleet) error {
	if !f.Cluster.Network.HasFlannel() {
		return nil
	}
	return f.EachStage("network", f.WithRole(config.ControlPlane, config.Worker), func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.AdoptNetwork(ctx, sink)
	})
}
