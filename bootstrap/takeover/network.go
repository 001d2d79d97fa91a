package takeover

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/event"
	"github.com/slipway/slipway/internal/spec"
)

// adoptNetwork lets new pods get their network from Slipway's flannel. A network of the user's keeps its configuration.
func adoptNetwork(ctx context.Context, f *fleet.Fleet) error {
	if !f.Cluster.Network.HasFlannel() {
		return nil
	}
	return f.EachStage("network", f.WithRole(spec.ControlPlane, spec.Worker), func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.AdoptNetwork(ctx, sink)
	})
}
