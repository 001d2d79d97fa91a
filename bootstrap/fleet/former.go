package fleet

import (
	"context"
	"slices"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// UndeclaredNodes are those that were applied and are no longer declared, and those that left the cluster without being cleaned.
func (f *Fleet) UndeclaredNodes() (nodes []config.Node, left []statedir.Left, err error) {
	if nodes, err = f.Dir.Nodes(); err != nil {
		return nil, nil, err
	}
	left, err = f.Dir.Left()
	return slices.DeleteFunc(nodes, func(n config.Node) bool { return f.Declares(n.Name) }), left, err
}

func (f *Fleet) Declares(name string) bool {
	return slices.ContainsFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == name })
}

// ReachFormer looks for the control planes that were applied and are no longer declared.
func ReachFormer(ctx context.Context, f *Fleet) error {
	if err := FindFormer(f); err != nil {
		return err
	}
	return ReachSome(ctx, f, f.Former)
}

// FindFormer lists them.
func FindFormer(f *Fleet) error {
	nodes, _, err := f.UndeclaredNodes()
	if err != nil {
		return err
	}
	for _, n := range nodes {
		if n.Role == config.ControlPlane {
			f.Former = append(f.Former, f.NewMachine(n))
		}
	}
	return nil
}

// AllControlPlanes are all control planes that are declared, or were applied.
func (f *Fleet) AllControlPlanes() []*Machine { return slices.Concat(f.ControlPlanes(), f.Former) }

// Elsewhere reports whether m is another machine than the one that this run is on and stays on: there is no way to it but
// what its control plane offers to the network.
func (m *Machine) Elsewhere() bool { return m.fleet.Here != "" && m.Node.Name != m.fleet.Here }
