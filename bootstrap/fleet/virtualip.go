package fleet

import (
	"context"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// YieldVirtualIP makes keepalived on m hand the virtual IP to another control plane, for up to [YieldDuration]. It does
// nothing unless the control planes hold a virtual IP.
func (m *Machine) YieldVirtualIP(ctx context.Context) error {
	if m.fleet.Cluster.LoadBalancer.Kind != config.VIP ||
		m.fleet.Cluster.LoadBalancers()[0].Role != config.ControlPlane {
		return nil
	}
	return m.Agent.YieldAddress(ctx, node.YieldRequest{File: components.YieldFile,
		Address: m.fleet.Cluster.Endpoint.Addr(), For: YieldDuration})
}

// YieldDuration is how long a control plane stays without the virtual IP after yielding it, if the command is interrupted
// before it ends the yield.
const YieldDuration = 10 * time.Minute
