package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// InTurn is one machine's turn to enter the cluster, or to leave it. It waits for other machines, and not for operators. The turn lasts
// while one of the peers takes its renewals.
func InTurn(ctx context.Context, f *fleet.Fleet, peers []*kube.Client, name string, do func(context.Context) error) error {
	return kube.Lock{Lease: layout.OperationLease, Holder: name, Servers: peers, OnHeld: func(other kube.LockInfo) error {
		if other.Released {
			return nil
		}
		if other.Renewed && other.Note != "" {
			return atWork(other)
		}
		f.Sink.Emit(event.Event{Kind: event.Waiting, Stage: "turn", Subject: "turn", Message: atWork(other).Error() + ": one at a time"})
		return nil
	}}.Run(ctx, do)
}

// Peers are the control planes other than the named one.
func Peers(f *fleet.Fleet, self string) []config.Node {
	return slices.DeleteFunc(f.Cluster.ControlPlanes(), func(n config.Node) bool { return n.Name == self })
}

// PeerAPIs are clients of the API servers of nodes, by their own addresses: the endpoint may move while balancers learn of one another.
// The first is ready.
func PeerAPIs(ctx context.Context, f *fleet.Fleet, nodes []config.Node) ([]*kube.Client, error) {
	peers := make([]*kube.Client, len(nodes))
	for i, n := range nodes {
		var err error
		if peers[i], err = fleet.ClientAt(f, n.Address); err != nil {
			return nil, err
		}
	}
	var reasons []error
	for i, n := range nodes {
		err := peers[i].CheckReady(ctx)
		if err == nil {
			peers[0], peers[i] = peers[i], peers[0]
			return peers, nil
		}
		reasons = append(reasons, fleet.NodeError(n.Name, err))
	}
	return nil, fmt.Errorf("no other control plane's API server is ready: %w", errors.Join(reasons...))
}
