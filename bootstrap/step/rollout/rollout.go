// Package rollout changes a cluster that serves node by node, and puts a node back that does not come through.
package rollout

import (
	"cmp"
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/podnetwork"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
)

// Rollout changes a cluster that serves, node by node.
type Rollout struct {
	*membership.MemberChanges
	Change  *journal.VersionChange // nil where the version stays
	Network *podnetwork.Change     // nil where the network stays
	Down    error                  // why no API server answers; nil if one does. See FindOutage

	idle []*fleet.Machine // control planes and balancers with changes that did not serve during planning
}

// RollOut changes a cluster that serves without its ever ceasing to: of another version, a snapshot of etcd first, and what
// machines lack to all of them; then one control plane after the other, each waited for and put back if it does not come
// through; then what the API holds, and the workers in batches. On the way back it goes the other way round, since no kubelet
// may be newer than an API server.
func (r *Rollout) RollOut(ctx context.Context, machines []*fleet.Machine) error {
	if err := r.KeepSnapshot(ctx); err != nil {
		return err
	}
	if err := install.Send(ctx, r.Fleet, machines); err != nil {
		return err
	}
	if err := install.FetchAhead(ctx, r.Fleet, machines); err != nil {
		return err
	}
	workers, others := splitWorkers(machines)
	if r.Back() {
		if err := r.rollWorkers(ctx, workers); err != nil {
			return err
		}
		workers = nil
	}
	if err := r.rollOthers(ctx, others); err != nil {
		return err
	}
	if err := r.JoinMembers(ctx); err != nil {
		return err
	}
	if err := r.Network.Run(ctx, r.Fleet); err != nil {
		return err
	}
	r.Network = nil // an apply may roll out twice
	converged, serves := make(chan struct{}), make(chan struct{})
	close(converged)
	if err := install.StartCluster(ctx, r.Fleet, converged, serves); err != nil {
		return err
	}
	if r.Change != nil {
		if err := install.WaitSystem(ctx, r.Fleet); err != nil {
			return err
		}
	}
	return r.rollWorkers(ctx, workers)
}

// Back reports whether this run takes a change of version back.
func (r *Rollout) Back() bool { return r.Change != nil && r.Change.Back }

// rollOthers changes control planes and balancers: those that do not serve first and all at once, since nothing is lost with
// them; then the others one by one.
func (r *Rollout) rollOthers(ctx context.Context, machines []*fleet.Machine) error {
	var serving, idle []*fleet.Machine
	for _, m := range machines {
		if r.Joins(m) {
			continue
		}
		if !slices.Contains(r.idle, m) || serves(ctx, r, m) {
			serving = append(serving, m)
		} else {
			idle = append(idle, m)
		}
	}
	r.idle = nil // an apply may roll out twice
	if err := install.Converge(ctx, r.Fleet, idle); err != nil {
		return err
	}
	for _, m := range holderLast(r.Fleet, serving) {
		do := r.RollControlPlane
		if m.Node.Role == config.LoadBalancer {
			do = r.rollBalancer
		}
		if err := r.EachStage(rollStage(m), []*fleet.Machine{m}, func(m *fleet.Machine, sink event.Sink) error { return do(ctx, m, sink) }); err != nil {
			return err
		}
	}
	return nil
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

// holderLast puts the machine that has the shared address last: the address then moves once, to one that is done.
func holderLast(f *fleet.Fleet, machines []*fleet.Machine) []*fleet.Machine {
	out := slices.Clone(machines)
	slices.SortStableFunc(out, func(a, b *fleet.Machine) int { return cmp.Compare(held(f, a), held(f, b)) })
	return out
}

// held is 1 where the machine had the shared address when it was looked at.
func held(f *fleet.Fleet, m *fleet.Machine) int {
	if f.Cluster.LoadBalancer.Kind != config.VIP {
		return 0
	}
	if _, has := m.Facts.Addresses[f.Cluster.Endpoint.Addr().String()]; has {
		return 1
	}
	return 0
}

// rollStage is the stage that a machine is changed in.
func rollStage(m *fleet.Machine) string {
	switch m.Node.Role {
	case config.Worker:
		return "workers"
	case config.LoadBalancer:
		return "balancers"
	}
	return "control-planes"
}
