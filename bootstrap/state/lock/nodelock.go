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

// WithNodeLease calls do while the named node holds the cluster's Lease, to join, leave or upgrade by hand. It waits while
// another node holds the Lease, and returns [ErrHeld] if an operator does. It renews the Lease through any of peers.
func WithNodeLease(ctx context.Context, f *fleet.Fleet, peers []*kube.Client, name string, do func(context.Context) error) error {
	return kube.Lock{Lease: layout.OperationLease, Holder: name, Servers: peers, Keys: leaseKeys(f),
		OnHeld: func(other kube.LockInfo) error {
			if other.Released {
				return nil
			}
			if other.Renewed && other.Note != "" {
				return leaseHeldError(other)
			}
			f.Sink.Emit(event.Event{Kind: event.Waiting, Stage: "turn", Subject: "turn",
				Message: leaseHeldError(other).Error() + ": one at a time"})
			return nil
		}}.Run(ctx, do)
}

// OtherControlPlanes returns the declared control planes, except for the one named self.
func OtherControlPlanes(f *fleet.Fleet, self string) []config.Node {
	return slices.DeleteFunc(f.Cluster.ControlPlanes(), func(n config.Node) bool { return n.Name == self })
}

// PeerAPIs returns clients of the API servers of nodes, with a ready one first. It fails if none is ready. The clients
// use the nodes' own addresses, because the endpoint may move while load balancers are reconfigured.
func PeerAPIs(ctx context.Context, f *fleet.Fleet, nodes []config.Node) ([]*kube.Client, error) {
	peers := make([]*kube.Client, len(nodes))
	for i, n := range nodes {
		var err error
		if peers[i], err = fleet.NewAPIClient(f, n.Address); err != nil {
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
