package join

import (
	"context"

	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// inspect gathers the facts of m, runs the preflight checks, and computes m.State and m.Changes.
func inspect(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, client kubernetes.Interface) error {
	err := f.RunParallelStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.GatherFacts(ctx) })
	if err != nil {
		return err
	}
	if err := guardName(ctx, f, m, client); err != nil {
		return err
	}
	warnings, err := fleet.Preflight(f, f.Machines)
	if err != nil {
		return err
	}
	for _, text := range warnings {
		fleet.Warn(f.Sink, text)
	}
	in, err := desired.Read(ctx, f, nil)
	if err != nil {
		return err
	}
	in.Joined = m.Node.Role == config.Worker
	return desired.Compare(ctx, in, m)
}

// claim records the cluster in the machine's inventory before anything else is written, so that reset can restore the
// machine's original state. It does nothing if the machine belongs to a cluster already.
func claim(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	if m.Facts.Cluster != "" {
		return nil
	}
	return m.Agent.Converge(ctx, node.State{Version: m.State.Version, Cluster: m.State.Cluster,
		ClusterName: m.State.ClusterName, Node: m.State.Node}, sink)
}
