package membership

import (
	"context"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
)

// guardNewcomers refuses new control planes while no member votes, for the reason why. They would start without a
// snapshot and without being members. A machine is not new if it was applied before, or if the others name it as an
// initial member.
func guardNewcomers(ctx context.Context, f *fleet.Fleet, why error) error {
	applied, err := f.Dir.Nodes()
	if err != nil {
		return err
	}
	newcomers := slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return m.Facts.Cluster != "" || slices.ContainsFunc(applied, func(n config.Node) bool {
			return n.Name == m.Node.Name
		})
	})
	if len(newcomers) == 0 || !fleet.HasServed(f) {
		return nil
	}
	var initial []string
	for _, m := range f.ControlPlanes() {
		entry, there, err := ReadEntry(ctx, f, m)
		if err != nil {
			return fleet.NodeError(m.Node.Name, err)
		}
		if there {
			initial = append(initial, strings.Split(entry.Initial, ",")...)
		}
	}
	newcomers = slices.DeleteFunc(newcomers, func(m *fleet.Machine) bool {
		return slices.Contains(initial, m.Node.Name+"="+components.PeerURL(m.Node))
	})
	if len(newcomers) == 0 || len(initial)+len(applied) == 0 { // nothing tells who the members are
		return nil
	}
	return fleet.UnfitError(fleet.JoinWithAnd(fleet.Names(newcomers)), "no control plane can join now: "+why.Error(),
		"take the new control planes out of the file and apply, which starts the others; then put them back")
}
