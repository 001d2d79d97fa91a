package readdress

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// StartSteps returns the steps that start control planes at their declared addresses, all at once. They must not serve.
// Nothing is reverted after a failure, because the former settings cannot work. If othersServe is set, the step waits
// until they are ready, and leaves the shared address to the others until [Moves.ReleaseStep].
func StartSteps(f *fleet.Fleet, planes []*fleet.Machine, othersServe bool) []plan.Step {
	return slices.Concat(install.SendStep(f, planes),
		step.OnMachines(f, "move", "the control plane stops, and starts at its declared address", planes,
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
				// A kubelet that has not reached the API would keep the old pods running.
				if err := fleet.StopControlPlane(ctx, m, sink); err != nil {
					return err
				}
				if err := m.Agent.Converge(ctx, m.State, sink); err != nil || !othersServe {
					return err
				}
				// Its keepalived hears the others only when they know its address, and would claim the shared one.
				if err := m.YieldVirtualIP(ctx); err != nil {
					fleet.Warn(sink, err.Error())
				}
				return install.WaitControlPlane(ctx, m, f.WaitTimeout(), sink)
			}))
}

// ReleaseStep returns the step that lets the moved control planes hold the shared address again. The other load
// balancers must know them by then.
func (v Moves) ReleaseStep() []plan.Step {
	if !v.Any() || v.fleet.Cluster.LoadBalancer.Kind != config.VIP {
		return nil
	}
	return step.OnMachines(v.fleet, "endpoint", "may hold the shared address again", v.ControlPlanes(),
		func(ctx context.Context, m *fleet.Machine, _ event.Sink) error {
			return m.Agent.YieldAddress(ctx,
				node.YieldRequest{File: components.YieldFile, Address: v.fleet.Cluster.Endpoint.Addr()})
		})
}
