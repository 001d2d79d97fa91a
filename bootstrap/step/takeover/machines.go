package takeover

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
)

// Run takes over the machines: workers first, then load balancers, then control planes one after the other, and last the objects in the
// API. Interrupted, it is finished by running it again.
func Run(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	if err := install.Send(ctx, f, machines); err != nil {
		return err
	}
	var others, serving []*fleet.Machine
	for _, m := range machines {
		switch {
		case m.Node.Role != config.ControlPlane:
			others = append(others, m)
		case m.Serves(ctx):
			serving = append(serving, m)
		default: // repair one that was interrupted before the next one stops
			serving = append([]*fleet.Machine{m}, serving...)
		}
	}
	if err := convergeWorkers(ctx, f, others); err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(m *fleet.Machine) bool { return m.Node.Role == config.Worker })
	if err := install.Converge(ctx, f, others); err != nil {
		return err
	}
	if err := convergeOneByOne(ctx, f, serving); err != nil {
		return err
	}
	if err := adoptObjects(ctx, f); err != nil {
		return err
	}
	converged, serves := make(chan struct{}), make(chan struct{})
	close(converged)
	return install.StartCluster(ctx, f, converged, serves)
}

// convergeOneByOne converges control planes one after the other, and waits until each is healthy.
func convergeOneByOne(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	for _, m := range machines {
		err := f.EachStage("machines", []*fleet.Machine{m}, func(m *fleet.Machine, sink event.Sink) error { return install.ConvergeServing(ctx, f, m, sink) })
		if err != nil {
			return err
		}
	}
	return nil
}
