package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/node"
)

// RollControlPlane changes a serving control plane to m.State. If anything restarts, it first waits until etcd can do
// without the member, and moves etcd's leadership and the shared address away as needed. If m then fails its health
// gate, it reverts m and returns a [*NodeError].
func (r *Rollout) RollControlPlane(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if !install.NeedsRollout(m.Changes) {
		if err := m.Agent.Converge(ctx, m.State, sink); err != nil {
			return err
		}
		return install.WaitControlPlane(ctx, m, install.GateTimeout(r.Fleet), sink)
	}
	if err := r.waitQuorumWithout(ctx, m, sink); err != nil {
		return err
	}
	gate, err := newGate(ctx, r, m, sink)
	if err != nil {
		return err
	}
	return r.whileDrained(ctx, m, gate, sink, func() error {
		if err := r.handOver(ctx, m, sink); err != nil {
			return err
		}
		err := r.convergeInPhases(ctx, m, sink)
		if err == nil {
			err = r.pass(ctx, gate, m, sink)
		}
		return errors.Join(commitOrRevert(ctx, r.Fleet, m, sink, err), r.yieldAddress(context.WithoutCancel(ctx), m, 0))
	})
}

// convergeInPhases converges m to partial states, and waits after each. In an upgrade the static pods change first,
// under the running kubelet. In a rollback they change last, because no kubelet may be newer than its API server.
func (r *Rollout) convergeInPhases(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	successors := r.successorConditions(ctx, m, sink)
	if !r.IsRollback() && hasStuckPods(ctx, m) { // a rollback changes the static pods last
		if err := stopStuckPods(ctx, m, sink); err != nil {
			return err
		}
	}
	if r.replacesEtcdFirst(m) {
		if err := r.replaceEtcd(ctx, m, sink); err != nil {
			return err
		}
	}
	steps := []node.State{install.Partial(m.State)}
	switch {
	case r.IsRollback():
		steps = []node.State{install.WithoutPods(m.State), install.Partial(m.State)}
	case install.ChangesPods(m.Changes) && install.RestartsKubelet(m.Changes):
		steps = []node.State{install.WithoutKubelet(m.State), install.Partial(m.State)}
	}
	for i, s := range steps {
		if err := m.Agent.Converge(ctx, s, sink); err != nil {
			return err
		}
		if i == 0 && r.IsRollback() { // its static pods have not changed yet
			if err := install.WaitEtcdAndAPIServer(ctx, r.Fleet, m, sink); err != nil {
				return err
			}
			if install.RestartsKubelet(m.Changes) {
				waitKubeletSynced(ctx, r.Fleet, m, sink)
			}
			continue
		}
		if err := r.waitControlPlane(ctx, m, successors, sink); err != nil {
			return err
		}
		successors = nil // the static pods change only once
	}
	return nil
}

// waitKubeletSynced waits until a restarted kubelet reports its static pods, before their manifests change. Otherwise
// it may wait two minutes for the volumes of the new pods. A failure only costs time, so it is a warning.
func waitKubeletSynced(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err := wait.Wait(ctx, sink, wait.Condition{Name: "the kubelet knows its static pods", Node: m.Node.Name,
		Test: func(ctx context.Context) error {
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

// rollBalancer changes a machine that is only a load balancer. Another one holds the shared address meanwhile.
func (r *Rollout) rollBalancer(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if !install.NeedsRollout(m.Changes) {
		return m.Agent.Converge(ctx, m.State, sink)
	}
	if err := r.yieldAddress(ctx, m, fleet.YieldDuration); err != nil {
		return err
	}
	err := m.Agent.Converge(ctx, install.Partial(m.State), sink)
	if err == nil {
		err = install.WaitStaticPods(ctx, m, install.GateTimeout(r.Fleet), sink)
	}
	return errors.Join(commitOrRevert(ctx, r.Fleet, m, sink, err), r.yieldAddress(context.WithoutCancel(ctx), m, 0))
}

// waitQuorumWithout waits until etcd would keep its quorum while m's member restarts. It returns at once if the member
// does not restart, or if there are too few members for that.
func (r *Rollout) waitQuorumWithout(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	others := slices.DeleteFunc(append(r.Fleet.ControlPlanes(), r.Fleet.Former...), func(o *fleet.Machine) bool {
		return o == m || r.joins(o) || o.Host == nil
	})
	need := (len(others)+1)/2 + 1
	if len(others) < need || !slices.ContainsFunc(m.Changes, func(c node.Change) bool { return restartsEtcd(c.ID) }) {
		return nil
	}
	ctx, cancel := r.Fleet.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, wait.Condition{Name: "etcd can do without this member", Node: m.Node.Name,
		Test: func(ctx context.Context) error {
			failures := make([]error, len(others))
			votes := 0
			for i, o := range others {
				if failures[i] = o.CheckEtcdHealthy(ctx); failures[i] == nil {
					votes++
				}
			}
			if votes >= need {
				return nil
			}
			return fmt.Errorf("of the other members only %d vote, and %d must: %w", votes, need, errors.Join(failures...))
		}})
}

// restartsEtcd reports whether a change of id restarts etcd: id is etcd's manifest, or containerd.
func restartsEtcd(id node.ResourceID) bool {
	return id == node.KindFile.ID(fleet.EtcdManifest) || id == node.ContainerdUnitID
}

// servesSharedAddress reports whether id is one of the static pods that serve the shared address. Moving the address
// breaks connections, so it stays in place if only the API server restarts.
func servesSharedAddress(id node.ResourceID) bool {
	return id == node.KindFile.ID(fleet.BalancerManifest) || id == node.KindFile.ID(fleet.KeepalivedManifest)
}

// handOver moves the shared address and etcd's leadership away from m, if its changes would interrupt them.
func (r *Rollout) handOver(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if slices.ContainsFunc(m.Changes, func(c node.Change) bool { return servesSharedAddress(c.ID) }) {
		if err := r.yieldAddress(ctx, m, fleet.YieldDuration); err != nil {
			sink.Emit(event.Event{Kind: event.Warning, Message: err.Error()}) // it moves when the balancer stops
		}
	}
	if !slices.ContainsFunc(m.Changes, func(c node.Change) bool { return restartsEtcd(c.ID) }) {
		return nil
	}
	return MoveLeader(ctx, m)
}

func (r *Rollout) yieldAddress(ctx context.Context, m *fleet.Machine, long time.Duration) error {
	return YieldAddress(ctx, r.Fleet, m, long, r.Joining...)
}
