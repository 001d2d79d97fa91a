package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// ControlPlaneSteps returns the steps that change the control planes and load balancers among machines, apart from
// those that join. The idle ones, as [Rollout.FindIdle] returns them, are changed first and at once. Each of the others
// has a step of its own, which describe explains.
func (r *Rollout) ControlPlaneSteps(machines, idle []*fleet.Machine, describe func(*fleet.Machine) string) []plan.Step {
	steps := step.If(len(idle) > 0, step.New("machines", "changed and started at once, since they do not serve",
		func(ctx context.Context) error { return r.startIdle(ctx, idle) }, fleet.Names(idle)...))
	_, others := splitWorkers(machines)
	for _, m := range slices.Concat(partition(HolderLast(r.Fleet, others), r.Nodes.Unfinished)) {
		if !r.joins(m) && !slices.Contains(idle, m) {
			steps = append(steps, r.rollStep(m, describe(m)))
		}
	}
	return steps
}

// rollStep returns the step that changes one control plane or load balancer that serves.
func (r *Rollout) rollStep(m *fleet.Machine, does string) plan.Step {
	name := controlPlanesStep
	if m.Node.Role == config.LoadBalancer {
		name = "balancers"
	}
	if r.drains(m) {
		does = "drained; " + does
	}
	s := step.OnMachines(r.Fleet, name, does, []*fleet.Machine{m}, r.Roll)[0]
	change := s.Run
	s.Run = func(ctx context.Context) error { return r.gateControlPlane(ctx, m, change) }
	return s
}

// WorkerSteps returns the steps that change the workers among machines. Those for which disrupted returns false are
// changed first and at once. The others follow in batches, and each must pass its health gate and that of
// the workloads.
func (r *Rollout) WorkerSteps(machines []*fleet.Machine, disrupted func(*fleet.Machine) bool) []plan.Step {
	workers, _ := splitWorkers(machines)
	busy := slices.DeleteFunc(slices.Clone(workers), func(m *fleet.Machine) bool { return !disrupted(m) })
	steps := step.OnMachines(r.Fleet, "machines", "changed at once, which disturbs nothing",
		slices.DeleteFunc(workers, disrupted),
		func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
			return m.Agent.Converge(ctx, m.State, sink)
		})
	for i, batch := range r.batches(busy) {
		does := "changed, Ready again"
		if r.Change != nil || slices.ContainsFunc(batch, r.drains) {
			does = "drained, changed, Ready again, uncordoned"
		}
		steps = append(steps, step.New(workersStep, does, func(ctx context.Context) error {
			return r.rollBatch(ctx, batch, i == 0)
		}, fleet.Names(batch)...)...)
	}
	return steps
}

// splitWorkers separates the workers from the other machines.
func splitWorkers(machines []*fleet.Machine) (workers, others []*fleet.Machine) {
	for _, m := range machines {
		if m.Node.Role == config.Worker {
			workers = append(workers, m)
		} else {
			others = append(others, m)
		}
	}
	return workers, others
}

// HolderLast puts the machine that has the shared address last: the address then moves once, to one that is done.
func HolderLast(f *fleet.Fleet, machines []*fleet.Machine) []*fleet.Machine {
	out := slices.Clone(machines)
	slices.SortStableFunc(out, func(a, b *fleet.Machine) int {
		return cmp.Compare(holdsSharedAddress(f, a), holdsSharedAddress(f, b))
	})
	return out
}

// holdsSharedAddress returns 1 if m had the shared address when it was observed, and otherwise 0.
func holdsSharedAddress(f *fleet.Fleet, m *fleet.Machine) int {
	if f.Cluster.LoadBalancer.Kind != config.VIP {
		return 0
	}
	if _, has := m.Facts.Addresses[f.Cluster.Endpoint.Addr().String()]; has {
		return 1
	}
	return 0
}
