package fleet

import (
	"context"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// YieldAddress lets another machine have the shared address, which m may hold.
func (m *Machine) YieldAddress(ctx context.Context) error {
	if m.fleet.Cluster.LoadBalancer.Kind != config.VIP || m.fleet.Cluster.LoadBalancers()[0].Role != config.ControlPlane {
		return nil
	}
	return m.Agent.YieldAddress(ctx, node.YieldRequest{File: components.YieldFile, Address: m.fleet.Cluster.Endpoint.Addr(), For: YieldFor})
}

// YieldFor is how long another keeps the address if nobody comes back to say that it may return.
const YieldFor = 10 * time.Minute
