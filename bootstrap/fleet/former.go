package fleet

import (
	"context"
	"slices"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// UndeclaredNodes reads two lists from the state directory. nodes were applied and are no longer in the cluster file.
// left have left the cluster, and their machines are not cleaned yet.
func (f *Fleet) UndeclaredNodes() (nodes []config.Node, left []statedir.RemovedNode, err error) {
	if nodes, err = f.Dir.Nodes(); err != nil {
		return nil, nil, err
	}
	left, err = f.Dir.RemovedNodes()
	return slices.DeleteFunc(nodes, func(n config.Node) bool { return f.Declares(n.Name) }), left, err
}

// ReachFormer calls [FindFormer], and connects to the machines that it finds with [ReachAndGatherFacts].
func ReachFormer(ctx context.Context, f *Fleet) error {
	if err := FindFormer(f); err != nil {
		return err
	}
	return ReachAndGatherFacts(ctx, f, f.Former)
}

// FindFormer sets f.Former to the control planes that were applied and are no longer declared. It connects to none.
func FindFormer(f *Fleet) error {
	nodes, _, err := f.UndeclaredNodes()
	f.DeclareFormer(slices.DeleteFunc(nodes, func(n config.Node) bool { return n.Role != config.ControlPlane }))
	return err
}

// DeclareFormer sets f.Former to new machines for nodes.
func (f *Fleet) DeclareFormer(nodes []config.Node) {
	f.Former = nil
	for _, n := range nodes {
		f.Former = append(f.Former, f.NewMachine(n))
	}
}

// DropFormer takes the machines for which unwanted returns true out of f.Former, and disconnects from them.
func (f *Fleet) DropFormer(unwanted func(*Machine) bool) {
	f.Former = slices.DeleteFunc(f.Former, func(m *Machine) bool {
		drop := unwanted(m)
		if drop && m.Host != nil {
			m.disconnect(nil)
		}
		return drop
	})
}
