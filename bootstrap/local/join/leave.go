package join

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
)

// leaveControlPlane removes a control plane from its cluster, in its turn: its Node, its etcd member, and its place in the declaration. It
// does so through the other control planes, which it returns as peers, since this one is about to stop. The last control plane has nobody to
// tell.
func leaveControlPlane(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) (peers []*kube.Client, err error) {
	if !m.Node.Address.IsValid() {
		address, err := admin.MemberAddress(f.Certs, m.Node.Name)
		if err != nil {
			return nil, err
		}
		m.Node.Address = address
	}
	var voters []etcd.Member // the others
	err = tryWithin(ctx, sink, wait.Condition{Name: "the others are found", Node: m.Node.Name, Test: func(ctx context.Context) error {
		client, members, err := quorumClient(ctx, f, m.Node)
		if err != nil {
			return err
		}
		voters = slices.DeleteFunc(members, func(o etcd.Member) bool { return o.Learner || o.Peer == components.PeerURL(m.Node) })
		return client.Close()
	}})
	if err != nil || len(voters) == 0 {
		return nil, err
	}
	err = tryWithin(ctx, sink, wait.Condition{Name: "another control plane answers", Node: m.Node.Name, Test: func(ctx context.Context) error {
		beside, err := admin.MemberNodes(voters)
		if err != nil {
			return err
		}
		peers, err = lock.PeerAPIs(ctx, f, beside)
		return err
	}})
	if err != nil {
		return nil, err
	}
	return peers, lock.InTurn(ctx, f, peers, m.Node.Name, func(ctx context.Context) error {
		return tryWithin(ctx, sink, wait.Condition{Name: "node and etcd member have left", Node: m.Node.Name, Test: func(ctx context.Context) error {
			return leaveInTurn(ctx, f, m, peers[0], voters)
		}})
	})
}

func leaveInTurn(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, left *kube.Client, voters []etcd.Member) error {
	if err := left.DeleteNode(ctx, m.Node.Name); err != nil {
		return err
	}
	var reasons []error
	for _, v := range voters {
		client, err := f.EtcdAt(m.Node.Name, v.Client)
		if err != nil {
			return err
		}
		if err = errors.Join(removeMember(ctx, client, components.PeerURL(m.Node)), client.Close()); err == nil {
			if err := record.Amend(ctx, f, left, "reset", record.Amendment{Removed: m.Node.Name}); err != nil {
				return err
			}
			return declaration.RemoveNode(ctx, f, left, m.Node.Name)
		}
		reasons = append(reasons, err)
	}
	return errors.Join(reasons...)
}

func removeMember(ctx context.Context, client *etcd.Client, peer string) error {
	members, err := client.Members(ctx)
	if err != nil {
		return err
	}
	for _, other := range members {
		if other.Peer == peer {
			return client.RemoveMember(ctx, other.ID)
		}
	}
	return nil
}

// removeFromBalancers removes this machine from the other nodes' load balancers. It comes after the machine is clean: while its keepalived
// ran, they had to know it. If it fails, the balancers keep trying a dead machine until the next one joins or leaves.
func removeFromBalancers(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, peers []*kube.Client) {
	err := f.Stage("balancers", func(sink event.Sink) error {
		return lock.InTurn(ctx, f, peers, m.Node.Name, func(ctx context.Context) error {
			if s, err := declaration.Refresh(ctx, f, peers[0]); err != nil || !s.Open {
				return err
			}
			return updateBalancers(ctx, f, peers[0], m, sink)
		})
	})
	if err != nil {
		fleet.Warn(f.Sink, "balancers still count this machine among the control planes, which does no harm: "+err.Error())
	}
}
