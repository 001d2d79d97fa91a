package fleet

import (
	"context"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Clean removes the cluster and all that Slipway installed from m. It moves etcd's data aside, or deletes it if purge
// is set. The machine refuses if it belongs to another cluster by now.
func (m *Machine) Clean(ctx context.Context, purge bool, sink event.Sink) error {
	program, err := m.Agent.BinaryPath(ctx)
	if err != nil {
		return err
	}
	cleaning := node.CleanRequest{Owner: m.expectedOwner(), Purge: purge, Binary: program}
	if m.fleet.Cluster.LoadBalancer.Kind == config.VIP {
		cleaning.Addresses = []string{m.fleet.Cluster.Endpoint.Addr().String()}
	}
	if m.fleet.BreakLock && !m.HoldsLock { // a machine that was skipped may still store an old operation
		facts, err := m.Agent.GatherFacts(ctx, node.FactsRequest{})
		if err != nil {
			return err
		}
		if o := facts.Operation; o != nil {
			m.Agent.Operation = func() node.Operation { return *o }
		}
	}
	if err := m.Agent.Clean(ctx, cleaning, sink); err != nil {
		return err
	}
	m.HoldsLock = false // cleaning has removed the operation's file
	return nil
}
