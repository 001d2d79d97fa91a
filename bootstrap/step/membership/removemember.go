package membership

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
)

// removeMember removes m's member from etcd. It refuses if the others would have no quorum, or if m runs and cannot
// be stopped.
func (c *Changes) removeMember(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	client, members, err := votingClient(ctx, c.fleet)
	if err != nil {
		return err
	}
	defer client.Close()
	c.Members = members
	if err := c.findHealthy(ctx); err != nil {
		return err
	}
	member, there := quorum.FindMember(members, m.Node)
	if !there {
		return nil
	}
	if m.Host == nil {
		if seen := m.ProbeAgain(ctx); seen.Runs() {
			return fleet.UnfitError(m.Node.Name, "it cannot be reached, but it is not dead either: it "+seen.Seen, seen.Remedy)
		}
	}
	if err := c.guardRemoval(m); err != nil {
		return err
	}
	if err := client.RemoveMember(ctx, member.ID); err != nil {
		return err
	}
	sink.Emit(event.Event{Kind: event.Changed, Subject: "etcd member", Message: "is removed"})
	delete(c.Entries, m.Node.Name)
	delete(c.Healthy, member.Peer)
	c.Members = slices.DeleteFunc(members, func(o etcd.Member) bool { return o.ID == member.ID })
	return SaveEntries(c.fleet.Dir, c.Entries)
}

// removeControlPlane removes a control plane that is no longer declared. Its kubelet knows only the API server on the
// same machine, so the order matters. A member that votes: drain the node, hand over etcd's leadership and the shared
// address, stop the API server, remove the member, delete the Node. A member that does not vote: that API server
// does not work, so the machine is cleaned first.
func (c *Changes) removeControlPlane(ctx context.Context, client *kube.Client, m *fleet.Machine, sink event.Sink) error {
	if c.dead(m) {
		if err := m.Clean(ctx, false, sink); err != nil {
			return err
		}
		m.TornDown = true
		return fleet.RemoveDeadNode(ctx, c.fleet, client, m, sink)
	}
	if c.guardRemoval(m) != nil { // removeMember looks again, and refuses before anything is drained
		return c.removeMember(ctx, m, sink)
	}
	leaving := &disruption.Disruption{Fleet: c.fleet, Machine: m, Absence: quorum.Removal,
		Stops: disruption.Etcd | disruption.Balancer, Drain: disruption.DrainAlways}
	if err := leaving.Out(ctx, sink); err != nil {
		return err
	}
	if err := fleet.StopAPIServer(ctx, m, sink); err != nil { // a machine with a broken disk must be able to leave
		fleet.Warn(sink, "requests may hang until the load balancers notice that it has left: "+err.Error())
	}
	if err := c.removeMember(ctx, m, sink); err != nil {
		return err
	}
	return client.DeleteNode(ctx, m.Node.Name)
}
