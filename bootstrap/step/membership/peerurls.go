package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// withDeclaredPeers returns members with the peer URLs that the cluster file gives them. moved has those members for
// which that is a change, with their present URLs. A member is found by its name.
func withDeclaredPeers(f *fleet.Fleet, members []etcd.Member) (declared, moved []etcd.Member) {
	declared = slices.Clone(members)
	for _, m := range f.ControlPlanes() {
		i := slices.IndexFunc(members, func(e etcd.Member) bool { return e.Name == m.Node.Name })
		peer := components.PeerURL(m.Node)
		if i >= 0 && members[i].Peer != peer && m.Facts.Cluster == f.Certs.ClusterID() {
			declared[i].Peer, moved = peer, append(moved, members[i])
		}
	}
	return declared, moved
}

// guardMoved refuses to give a member another URL while it votes at the present one. The declared machine is a copy of
// that member then.
func (c *Changes) guardMoved(ctx context.Context) error {
	for _, member := range c.moved {
		n, ok := quorum.MemberNode(member.Name, member.Peer)
		reused := slices.ContainsFunc(c.fleet.Cluster.Nodes, func(o config.Node) bool { return o.Address == n.Address })
		if ok && !reused && c.fleet.NewMachine(n).Probe(ctx).Liveness == fleet.Serving {
			return fleet.UnfitError(n.Name, "its etcd member still votes at "+n.Address.String(),
				fmt.Sprintf("nothing was changed. Switch the machine at that address off for good, or write address = %q",
					n.Address))
		}
	}
	return nil
}

// PeerURLsStep returns the step that tells etcd the new addresses of its members. There is none if no address changes,
// or if etcd has no quorum: see [Changes.AfterOutageStep].
func (c *Changes) PeerURLsStep() []plan.Step {
	var names []string
	for _, member := range c.moved {
		names = append(names, member.Name)
	}
	return step.If(len(names) > 0,
		step.New("peer-urls", "etcd learns the new address; the member keeps its data", c.updatePeerURLs, names...))
}

// updatePeerURLs gives each member the peer URL of the control plane with its name. It needs a quorum, and is
// idempotent.
func (c *Changes) updatePeerURLs(ctx context.Context) error {
	return c.fleet.RunStage("peer-urls", func(sink event.Sink) (err error) {
		client, members, err := votingClient(ctx, c.fleet)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, client.Close()) }()
		declared, moved := withDeclaredPeers(c.fleet, members)
		// etcd refuses a URL that another member has. So members that swap addresses first get a placeholder.
		for _, member := range moved {
			if slices.ContainsFunc(declared, func(d etcd.Member) bool { return d.Peer == member.Peer }) {
				nowhere := fmt.Sprintf("https://%x.invalid:2380", member.ID)
				if err := client.UpdatePeerURL(ctx, member.ID, nowhere); err != nil {
					return err
				}
			}
		}
		for i, member := range declared {
			if member == members[i] {
				continue
			}
			if err := client.UpdatePeerURL(ctx, member.ID, member.Peer); err != nil {
				return err
			}
			sink.Emit(event.Event{Kind: event.Changed, Node: member.Name, Subject: "etcd member",
				Message: "is at " + member.Peer})
		}
		return nil
	})
}
