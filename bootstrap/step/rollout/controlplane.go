package rollout

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Roll changes a serving machine to m.State, as a [disruption.Disruption]. If m fails its health gate, it is reverted, and
// the error is a [*disruption.NodeError].
func (r *Rollout) Roll(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	timeout := install.GateTimeout(r.Fleet)
	if m.Node.Role != config.Worker && !install.NeedsRollout(m.Changes) {
		if err := m.Agent.Converge(ctx, m.State, sink); err != nil || m.Node.Role == config.LoadBalancer {
			return err
		}
		return install.WaitControlPlane(ctx, m, timeout, sink)
	}
	d := &disruption.Disruption{Fleet: r.Fleet, Machine: m, Stops: r.stops(m), Drain: r.drainOf(m), Joining: r.Joining, Reverts: true}
	if r.isHalfUpgraded(m) {
		d.Gate = install.NewStrictHealthGate(r.Fleet, m)
	}
	d.Do = func(ctx context.Context) error {
		if m.Node.Role == config.ControlPlane {
			return r.convergeInPhases(ctx, m, sink)
		}
		if err := m.Agent.Converge(ctx, install.Partial(m.State), sink); err != nil || m.Node.Role == config.Worker {
			return err
		}
		return install.WaitStaticPods(ctx, m, timeout, sink)
	}
	return d.Run(ctx, sink)
}

// stops returns the programs that the changes of m interrupt. Moving the shared address breaks connections, so it stays
// in place if only the API server restarts. A kubelet of another version shows by that version that it is at work.
func (r *Rollout) stops(m *fleet.Machine) (parts disruption.Parts) {
	for _, c := range m.Changes {
		switch c.ID {
		case node.KindFile.ID(fleet.EtcdManifest), node.ContainerdUnitID:
			if m.Node.Role == config.ControlPlane && !r.pausesEtcd() {
				parts |= disruption.Etcd
			}
		case node.KindFile.ID(fleet.BalancerManifest), node.KindFile.ID(fleet.KeepalivedManifest):
			parts |= disruption.Balancer
		}
	}
	if m.Node.Role == config.LoadBalancer {
		parts |= disruption.Balancer
	}
	if r.Change == nil && install.RestartsKubelet(m.Changes) {
		parts |= disruption.Kubelet
	}
	return parts
}

// pausesEtcd reports whether the plan has skipped so many control planes that etcd can spare none of the others. It does
// that only to replace certificates that have expired.
func (r *Rollout) pausesEtcd() bool {
	declared, reached := len(r.Fleet.Cluster.ControlPlanes()), len(r.Fleet.ControlPlanes())
	return reached < declared && !status.NewMajority(declared, reached-1).HasQuorum()
}

// isHalfUpgraded reports whether an interrupted upgrade has restarted everything on the node m already. Its gate then excuses
// nothing, because the new version may be the cause. A rollback and other changes may be the repair of a broken cluster.
func (r *Rollout) isHalfUpgraded(m *fleet.Machine) bool {
	upgrades := r.Change != nil && !r.IsRollback()
	return upgrades && m.Node.Role != config.LoadBalancer && node.IsUnfinished(m.Changes) && !install.RestartsWorkloads(m.Changes)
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
