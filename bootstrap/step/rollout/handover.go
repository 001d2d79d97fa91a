package rollout

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// MoveLeader moves etcd's leadership away from m. It does nothing if m's member is unhealthy, or does not lead.
func MoveLeader(ctx context.Context, m *fleet.Machine) error {
	if m.CheckEtcdHealthy(ctx) != nil {
		return nil
	}
	client, err := m.Etcd()
	if err != nil {
		return err
	}
	return errors.Join(client.MoveLeader(ctx), client.Close())
}

// SharesAddress reports whether m and another machine can hold the shared address. The machines in joining cannot yet.
func SharesAddress(f *fleet.Fleet, m *fleet.Machine, joining ...string) bool {
	holders := slices.DeleteFunc(f.Cluster.LoadBalancers(), func(n config.Node) bool {
		return slices.Contains(joining, n.Name)
	})
	return len(holders) > 1 && slices.ContainsFunc(holders, func(n config.Node) bool { return n.Name == m.Node.Name })
}

// YieldAddress makes m give up the shared address for the given time. 0 ends that. It does nothing unless
// [SharesAddress].
func YieldAddress(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, long time.Duration, joining ...string) error {
	if !SharesAddress(f, m, joining...) {
		return nil
	}
	return m.Agent.YieldAddress(ctx,
		node.YieldRequest{File: components.YieldFile, Address: f.Cluster.Endpoint.Addr(), For: long})
}
