package join

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// findPeers sets r.peers if the machine is a control plane, but not the last. It works through the others, because its own
// API server is about to stop. It refuses if etcd would lose its quorum.
func (r *reset) findPeers(ctx context.Context, sink event.Sink) (err error) {
	f, m := r.fleet, r.self
	if m.Facts.Cluster == "" || f.Certs == nil || m.Node.Role != config.ControlPlane {
		return nil
	}
	if err := completeControlPlane(ctx, f, m); err != nil {
		return err
	}
	var members []etcd.Member
	err = waitToLeave(ctx, sink,
		wait.Condition{Name: "the others are found", Node: m.Node.Name, Test: func(ctx context.Context) (err error) {
			members, err = listMembers(ctx, f, m.Node)
			return err
		}})
	if err != nil {
		if err := guardLostQuorum(ctx, f, m); err != nil {
			return err
		}
		r.peers, err = leaveUndeclared(ctx, f, m, err)
		r.undeclared = err == nil
		return err
	}
	if err := guardQuorum(ctx, f, m.Node, members); err != nil {
		return err
	}
	voters := otherVoters(members, m.Node)
	if len(voters) == 0 {
		return nil
	}
	var peers []*kube.Client
	err = waitToLeave(ctx, sink,
		wait.Condition{Name: "another control plane answers", Node: m.Node.Name, Test: func(ctx context.Context) error {
			others, err := quorum.MemberNodes(voters)
			if err != nil {
				return err
			}
			if peers, err = lock.PeerAPIs(ctx, f, others); err != nil {
				return err
			}
			_, err = peers[0].NodeNames(ctx) // the wait for the lock would not end if the API refused this client
			return err
		}})
	if err == nil {
		r.peers = peers
	}
	return err
}

// leaveUndeclared handles a control plane that reaches no etcd, for the reason why. If it is not in the declaration,
// it is no member, and the others' firewalls rightly keep it out. It has nothing to leave then. Otherwise the result
// is why.
func leaveUndeclared(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, why error) ([]*kube.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	others := lock.OtherControlPlanes(f, m.Node.Name)
	if len(others) == 0 {
		return nil, why
	}
	peers, err := lock.PeerAPIs(ctx, f, others)
	if err != nil {
		return nil, why
	}
	c, err := declaration.Read(ctx, peers[0].Typed, "")
	if err != nil || slices.ContainsFunc(c.Nodes, func(n config.Node) bool { return n.Name == m.Node.Name }) {
		return nil, why
	}
	return peers, nil
}

// removeControlPlane deletes the etcd member, the Node and the declaration's entry of m. The member goes first, because that may be refused. The
// caller must hold the join lock.
func removeControlPlane(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, api *kube.Client) error {
	members, err := listMembers(ctx, f, m.Node) // others may have left before this machine had the lock
	if err != nil {
		return err
	}
	if err := leaveEtcd(ctx, f, m.Node, members); err != nil {
		return err
	}
	if err := api.DeleteNode(ctx, m.Node.Name); err != nil {
		return err
	}
	if err := record.Amend(ctx, f, api, "reset", record.Amendment{Removed: m.Node.Name}); err != nil {
		return err
	}
	return declaration.RemoveNode(ctx, f, api, m.Node.Name)
}

// listMembers returns etcd's members, as a member with a quorum knows them.
func listMembers(ctx context.Context, f *fleet.Fleet, self config.Node) ([]etcd.Member, error) {
	client, members, err := quorumClient(ctx, f, self)
	if err != nil {
		return nil, err
	}
	return members, client.Close()
}

// deleteOwnNode deletes the Node of the worker m, with the rights of its kubelet.
func deleteOwnNode(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	return waitToLeave(ctx, sink,
		wait.Condition{Name: "the node is deleted", Node: m.Node.Name, Test: func(ctx context.Context) error {
			client, err := m.KubeletClient()
			if errors.Is(err, fs.ErrNotExist) {
				return nil // it was interrupted before it had joined
			}
			if err != nil {
				return err
			}
			err = client.DeleteNode(ctx, m.Node.Name)
			if apierrors.IsForbidden(err) { // the cluster is not open for joining, or the Node has taints or protected labels
				fleet.Warn(sink, "the Node stays in the cluster, because only an administrator may delete it: kubectl delete node "+m.Node.Name)
				return nil
			}
			return err
		}})
}

// leaveTimeout is how long [Reset] tries each request to a cluster that may be gone.
const leaveTimeout = 20 * time.Second

// waitToLeave waits for the condition for at most leaveTimeout.
func waitToLeave(ctx context.Context, sink event.Sink, done wait.Condition) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	return wait.Wait(ctx, sink, done)
}
