package takeover

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// MachineSteps returns the steps that take over machines and the objects in the API. It asks which control planes
// serve.
//
// Workers come first, one at a time: old and new API servers trust the kubelets' new certificates, but new API
// servers do not trust the old ones. Load balancers follow, and then the control planes, one at a time.
func MachineSteps(ctx context.Context, f *fleet.Fleet, in *components.Input, machines []*fleet.Machine) []plan.Step {
	var workers, planes []plan.Step
	var balancers []*fleet.Machine
	one := func(m *fleet.Machine) []plan.Step {
		return step.OnMachines(f, "machines", "taken over; "+install.DescribeRestarts(m.Changes), []*fleet.Machine{m},
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error { return takeOver(ctx, f, m, sink) })
	}
	for _, m := range machines {
		switch {
		case m.Node.Role == config.Worker:
			workers = append(workers, one(m)...)
		case m.Node.Role == config.LoadBalancer:
			balancers = append(balancers, m)
		case m.IsServing(ctx):
			planes = append(planes, one(m)...)
		default: // repair one that was interrupted before the next one stops
			planes = append(one(m), planes...)
		}
	}
	return slices.Concat(
		install.SendStep(f, machines),
		workers,
		step.If(len(balancers) > 0, step.New("machines", "installed",
			func(ctx context.Context) error { return install.Converge(ctx, f, balancers) }, fleet.Names(balancers)...)),
		planes,
		step.New("take-over", "kubeadm's objects become Slipway's", func(ctx context.Context) error {
			return adoptObjects(ctx, f, in)
		}),
		install.ObjectsStep(f, in),
	)
}

// takeOver takes over m, and waits until its pods are as healthy as before. Otherwise the only API server could stop
// while a kubelet still probes them, and their Services would have no endpoints until it is back.
func takeOver(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	d := &disruption.Disruption{Fleet: f, Machine: m, Stops: disruption.Kubelet,
		Do: func(ctx context.Context) error { return m.Agent.Converge(ctx, m.State, sink) }}
	if m.Node.Role == config.ControlPlane {
		if m.IsServing(ctx) { // otherwise this is its repair
			d.Stops |= disruption.Etcd
		}
		d.Do = func(ctx context.Context) error { return convergeControlPlane(ctx, f, m, sink) }
	}
	return d.Run(ctx, sink)
}

// convergeControlPlane takes over m, and waits until it is ready. The static pods change first, under the kubelet that
// runs. A kubelet that starts while etcd is down waits for its API server, and that waits for etcd.
func convergeControlPlane(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	for _, state := range []node.State{install.WithoutKubelet(m.State), m.State} {
		if err := m.Agent.Converge(ctx, state, sink); err != nil {
			return err
		}
		if err := install.WaitControlPlane(ctx, m, f.WaitTimeout(), sink); err != nil {
			return err
		}
	}
	return nil
}
