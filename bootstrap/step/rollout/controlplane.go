package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// RollControlPlane takes one control plane that serves to its new State, or back to what it was.
func (r *Rollout) RollControlPlane(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if !install.NeedsRollout(m.Changes) {
		if err := m.Agent.Converge(ctx, m.State, sink); err != nil {
			return err
		}
		return install.WaitControlPlane(ctx, m, install.GateTimeout(r.Fleet), sink)
	}
	if err := r.dispensable(ctx, m, sink); err != nil {
		return err
	}
	gate, err := newGate(ctx, r, m, sink)
	if err != nil {
		return err
	}
	if err := r.handOver(ctx, m, sink); err != nil {
		return err
	}
	err = r.throughParts(ctx, m, sink)
	if err == nil {
		err = r.pass(ctx, gate, m, sink)
	}
	return errors.Join(conclude(ctx, r.Fleet, m, sink, err), r.yield(context.WithoutCancel(ctx), m, 0))
}

// throughParts converges without taking away what was there, and waits behind each step. On the way up static pods come first,
// under the kubelet that runs; on the way back they come last, since no kubelet may be newer than its API server.
func (r *Rollout) throughParts(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	steps := []node.State{install.Part(m.State)}
	switch {
	case r.Back():
		steps = []node.State{install.WithoutPods(m.State), install.Part(m.State)}
	case install.ChangesPods(m.Changes) && install.RestartsKubelet(m.Changes):
		steps = []node.State{install.WithoutKubelet(m.State), install.Part(m.State)}
	}
	for i, s := range steps {
		if err := m.Agent.Converge(ctx, s, sink); err != nil {
			return err
		}
		if i == 0 && r.Back() { // its pods are still those of before
			if err := install.WaitWhole(ctx, r.Fleet, m, sink); err != nil {
				return err
			}
			if install.RestartsKubelet(m.Changes) {
				kubeletCatchesUp(ctx, r.Fleet, m, sink)
			}
			continue
		}
		if err := install.WaitControlPlane(ctx, m, install.GateTimeout(r.Fleet), sink); err != nil {
			return err
		}
	}
	return nil
}

// kubeletCatchesUp lets a kubelet that has just started look after its static pods before their manifests change. Otherwise it may wait two
// minutes for the volumes of the new ones. That costs time and nothing else, so a kubelet that cannot be asked is no failure.
func kubeletCatchesUp(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err := wait.Wait(ctx, sink, wait.Condition{Name: "the kubelet knows its static pods", Node: m.Node.Name, Test: func(ctx context.Context) error {
		client, err := f.AnyAPI(ctx)
		if err != nil {
			return err
		}
		return client.CheckStaticPodsRunning(ctx, m.Node.Name)
	}})
	if err != nil {
		sink.Emit(event.Event{Kind: event.Warning, Message: "its static pods may take two minutes longer: " + err.Error()})
	}
}

// rollBalancer changes a machine that is nothing but a balancer. Another has the address meanwhile.
func (r *Rollout) rollBalancer(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if !install.NeedsRollout(m.Changes) {
		return m.Agent.Converge(ctx, m.State, sink)
	}
	if err := r.yield(ctx, m, fleet.YieldFor); err != nil {
		return err
	}
	err := m.Agent.Converge(ctx, install.Part(m.State), sink)
	if err == nil {
		err = install.WaitStaticPods(ctx, m, install.GateTimeout(r.Fleet), sink)
	}
	return errors.Join(conclude(ctx, r.Fleet, m, sink, err), r.yield(context.WithoutCancel(ctx), m, 0))
}

// dispensable waits until etcd keeps its quorum without m's member, which is about to restart. Where it cannot, as with
// one or two members, there is nothing to wait for.
func (r *Rollout) dispensable(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	others := slices.DeleteFunc(append(r.Fleet.ControlPlanes(), r.Fleet.Former...), func(o *fleet.Machine) bool {
		return o == m || r.joins(o) || o.Host == nil
	})
	need := (len(others)+1)/2 + 1
	if len(others) < need || !slices.ContainsFunc(m.Changes, func(c node.Change) bool { return restartsEtcd(c.ID) }) {
		return nil
	}
	ctx, cancel := r.Fleet.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, wait.Condition{Name: "etcd can do without this member", Node: m.Node.Name, Test: func(ctx context.Context) error {
		failures := make([]error, len(others))
		votes := 0
		for i, o := range others {
			if failures[i] = o.Voting(ctx); failures[i] == nil {
				votes++
			}
		}
		if votes >= need {
			return nil
		}
		return fmt.Errorf("of the other members only %d vote, and %d must: %w", votes, need, errors.Join(failures...))
	}})
}

// restartsEtcd: its own manifest, and the kubelet's runtime.
func restartsEtcd(id node.ResourceID) bool {
	return id == node.KindFile.ID(fleet.EtcdManifest) || id == node.ContainerdUnitID
}

// holdsAddress is what serves the shared address. Connections do not survive its move, so that it stays where only API servers restart: the
// balancer then leads to the others.
func holdsAddress(id node.ResourceID) bool {
	return id == node.KindFile.ID(fleet.BalancerManifest) || id == node.KindFile.ID(fleet.KeepalivedManifest)
}

// handOver moves off m what others have to wait for when it stops: the shared address, and etcd's leadership.
func (r *Rollout) handOver(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if slices.ContainsFunc(m.Changes, func(c node.Change) bool { return holdsAddress(c.ID) }) {
		if err := r.yield(ctx, m, fleet.YieldFor); err != nil {
			sink.Emit(event.Event{Kind: event.Warning, Message: err.Error()}) // it moves when the balancer stops
		}
	}
	if !slices.ContainsFunc(m.Changes, func(c node.Change) bool { return restartsEtcd(c.ID) }) || m.Voting(ctx) != nil {
		return nil
	}
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	return errors.Join(client.MoveLeader(ctx), client.Close())
}

// yield lets another machine have the shared address for a while, or with 0 ends that. Where no other could, nothing is done.
func (r *Rollout) yield(ctx context.Context, m *fleet.Machine, long time.Duration) error {
	holders := slices.DeleteFunc(r.Fleet.Cluster.LoadBalancers(), func(n config.Node) bool { return slices.Contains(r.Joining, n.Name) })
	if r.Fleet.Cluster.LoadBalancer.Kind != config.VIP || len(holders) < 2 ||
		!slices.ContainsFunc(holders, func(n config.Node) bool { return n.Name == m.Node.Name }) {
		return nil
	}
	return m.Agent.YieldAddress(ctx, node.YieldRequest{File: components.YieldFile, Address: r.Fleet.Cluster.Endpoint.Addr(), For: long})
}
