package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/distro/kube/issued"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki/access"
)

// removeAll removes the nodes of these machines in parallel, and then cleans the machines.
func (r *Removal) removeAll(ctx context.Context, machines []*fleet.Machine) error {
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if err := recordLeaving(ctx, r.fleet, client, machines); err != nil {
		return err
	}
	workers := slices.DeleteFunc(slices.Clone(machines), func(m *fleet.Machine) bool {
		return m.Node.Role != config.Worker || m.FormerClusterID != "" || r.fleet.Declares(m.Node.Name)
	})
	err = r.fleet.RunParallelStage("remove", machines, func(m *fleet.Machine, sink event.Sink) error {
		return r.remove(ctx, client, m, sink)
	})
	if failed := denyRemoved(ctx, r.fleet, client, workers); failed != nil { // the next run removes them again
		return errors.Join(err, failed)
	}
	r.Gone = slices.DeleteFunc(r.Gone, func(m *fleet.Machine) bool { return m.Cleaned })
	return errors.Join(err, r.rememberNodes())
}

// denyRemoved makes the API servers refuse those of workers that have left. That cannot be done earlier: a drain needs
// the kubelet, and its heartbeats show whether the machine is dead.
func denyRemoved(ctx context.Context, f *fleet.Fleet, client *kube.Client, workers []*fleet.Machine) error {
	names := fleet.Names(slices.DeleteFunc(workers, func(m *fleet.Machine) bool { return m.FormerClusterID == "" }))
	if len(names) == 0 {
		return nil
	}
	if err := keys.DenyWorkers(ctx, f, names); err != nil {
		return fmt.Errorf("deny the certificates of the removed workers: %w", err)
	}
	for _, name := range names { // it may have registered again in the meantime
		if err := client.DeleteNode(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// recordLeaving records the certificates of the workers that leave now. A full record does not keep a node in the
// cluster.
func recordLeaving(ctx context.Context, f *fleet.Fleet, client *kube.Client, gone []*fleet.Machine) error {
	var leaving []config.Node
	for _, m := range gone {
		if m.FormerClusterID == "" {
			leaving = append(leaving, m.Node)
		}
	}
	err := keys.RecordWorkers(ctx, client.Typed, f.Cluster, leaving)
	if errors.Is(err, issued.ErrFull) {
		fleet.Warn(f.Sink, "do not give the names and addresses of "+fleet.JoinNodeNames(leaving)+
			" to control planes: "+err.Error())
		return nil
	}
	return err
}

func (r *Removal) remove(ctx context.Context, client *kube.Client, m *fleet.Machine, sink event.Sink) error {
	if m.Host == nil {
		if m.ConnectErr = m.Reach(ctx); ctx.Err() != nil {
			return ctx.Err()
		}
	}
	// A machine that left before may have joined again by itself. If it left another cluster, a Node of its name
	// here belongs to another machine.
	ours := m.FormerClusterID == "" || m.FormerClusterID == r.fleet.Certs.ClusterID()
	if ours && m.Node.Role != config.LoadBalancer && !r.fleet.Declares(m.Node.Name) {
		if err := r.removeNode(ctx, client, m, sink); err != nil {
			return err
		}
	}
	m.FormerClusterID = cmp.Or(m.FormerClusterID, r.fleet.Certs.ClusterID())
	var err error
	if m.ConnectErr == nil && !m.TornDown {
		err = m.Clean(ctx, false, sink)
	}
	switch {
	case m.ConnectErr == nil && err == nil:
		m.Cleaned = true
	case fleet.IsForeign(m.ConnectErr):
		m.Cleaned = true
		fleet.Warn(sink, reusedWarning(m))
	case r.forgets(m.Node.Name):
		m.Cleaned = true
		sink.Emit(event.Event{Kind: event.Warning, Message: forgottenWarning})
	case m.ConnectErr != nil:
		sink.Emit(event.Event{Kind: event.Warning, Message: uncleanWarning(r.fleet, m)})
	default:
		return fmt.Errorf("%w (it is out of the cluster; --forget %s gives the machine up)", err, m.Node.Name)
	}
	return nil
}

// removeNode removes m's node from the cluster. If the machine answers, the node is drained first.
func (r *Removal) removeNode(ctx context.Context, client *kube.Client, m *fleet.Machine, sink event.Sink) error {
	if m.ConnectErr != nil {
		return fleet.RemoveDeadNode(ctx, r.fleet, client, m, sink)
	}
	if m.Node.Role == config.ControlPlane {
		return r.members.removeControlPlane(ctx, client, m, sink)
	}
	if _, revoked := r.fleet.Certs.Access.FindDenial(access.NodePrefix + m.Node.Name); revoked && m.FormerClusterID == "" {
		return r.removeRevoked(ctx, client, m, sink)
	}
	leaving := &disruption.Disruption{Fleet: r.fleet, Machine: m, Absence: quorum.Removal, Drain: disruption.DrainAlways}
	if err := leaving.Out(ctx, sink); err != nil {
		return err
	}
	return client.DeleteNode(ctx, m.Node.Name)
}

// removeRevoked removes a worker whose kubelet the API servers refuse. A drain would wait for that kubelet in vain, so
// the machine is cleaned first, which stops its pods.
func (r *Removal) removeRevoked(ctx context.Context, client *kube.Client, m *fleet.Machine, sink event.Sink) error {
	if !m.TornDown {
		if err := m.Clean(ctx, false, sink); err != nil {
			return fmt.Errorf("%w (switch the machine off, and apply again)", err)
		}
		m.TornDown = true
	}
	if err := client.DeleteNode(ctx, m.Node.Name); err != nil {
		return err
	}
	ctx, cancel := r.fleet.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, fleet.PodsDeletedCondition(client, m.Node.Name))
}

// removalOrder separates the control planes from the other nodes that leave. Control planes leave last and one at a
// time, those that do not answer first.
func removalOrder(gone []*fleet.Machine) (others, planes []*fleet.Machine) {
	var dead, alive []*fleet.Machine
	for _, m := range gone {
		switch {
		case m.Node.Role != config.ControlPlane || m.FormerClusterID != "":
			others = append(others, m)
		case m.Host == nil:
			dead = append(dead, m)
		default:
			alive = append(alive, m)
		}
	}
	return others, append(dead, alive...)
}
