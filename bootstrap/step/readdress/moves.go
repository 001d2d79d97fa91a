// Package readdress gives nodes the new addresses that the cluster file declares. Package membership does that for
// their etcd members. See docs/decisions/0087-addresses-follow-the-file.md.
package readdress

import (
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// Moves is the nodes whose addresses change in one apply. The zero value has none.
type Moves struct {
	fleet  *fleet.Fleet
	former map[string]config.Node // by name
}

// Find returns the moves of f's nodes. It refuses one unless the node's own machine answers at the new address, and no
// longer at the former one. It needs the machines' facts and [journal.GuardMachines], and changes nothing.
func Find(ctx context.Context, f *fleet.Fleet) (Moves, error) {
	former, err := journal.MovedNodes(f)
	if err != nil || len(former) == 0 {
		return Moves{}, err
	}
	v := Moves{f, former}
	for _, n := range f.Cluster.Nodes {
		if was, moved := former[n.Name]; moved && f.Observed(n.Name) == nil {
			return v, fleet.UnfitError(n.Name,
				fmt.Sprintf("it was applied as %s, and does not answer at its new address %s", was.Address, n.Address),
				fmt.Sprintf("give the machine that address, or write address = %q; nothing was changed", was.Address))
		}
	}
	return v, f.RunParallelStageStrict("addresses", v.Machines(), func(m *fleet.Machine, sink event.Sink) error {
		return v.guard(ctx, m, sink)
	})
}

// guard refuses the move of m if two machines could act as its node afterwards.
func (v Moves) guard(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	name, was := m.Node.Name, v.former[m.Node.Name]
	keep := fmt.Sprintf("nothing was changed. If the node has not moved, update the cluster file: address = %q. ",
		was.Address)
	if _, has := m.Facts.Addresses[was.Address.String()]; has {
		return fleet.UnfitError(name, "the machine still has its former address "+was.Address.String(),
			keep+"Otherwise remove that address from the machine and from its network settings, and apply again")
	}
	reused := slices.ContainsFunc(v.fleet.Machines, func(o *fleet.Machine) bool { return o.Node.Address == was.Address })
	if sameRoute := was.SSHAddress != "" && was.SSHAddress == m.Node.SSHAddress; !reused && !sameRoute {
		switch answers, err := fleet.AnswersAs(ctx, m, was); {
		case answers:
			return fleet.UnfitError(name,
				fmt.Sprintf("it still answers at %s, so the machine at %s is a copy or another one",
					was.Address, m.Node.Address),
				keep+"If a copy takes the node's place, switch the original off for good, and apply again")
		case host.IsInconclusive(err):
			fleet.Warn(sink, fmt.Sprintf("make sure that no copy of it runs at %s, which could not be asked: %v",
				was.Address, err))
		case err != nil:
			return fleet.UnfitError(name, fmt.Sprintf("it may still run at %s: %v", was.Address, err),
				keep+"Otherwise switch that machine off, or remove that address from known_hosts, and apply again")
		}
	}
	if m.Facts.Cluster == "" {
		return fleet.UnfitError(name,
			fmt.Sprintf("it was applied as %s, and the machine at %s is in no cluster", was.Address, m.Node.Address),
			keep+"If that machine replaces the node, give its block another name")
	}
	return nil
}

// Any reports whether an address changes.
func (v Moves) Any() bool { return len(v.former) > 0 }

// Machines returns the machines whose addresses change, in the order of the file.
func (v Moves) Machines() []*fleet.Machine {
	if !v.Any() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(v.fleet.Machines), func(m *fleet.Machine) bool { return !v.has(m) })
}

func (v Moves) has(m *fleet.Machine) bool {
	_, has := v.former[m.Node.Name]
	return has
}

// Describe returns a sentence for each move.
func (v Moves) Describe() (lines []string) {
	for _, m := range v.Machines() {
		lines = append(lines, fmt.Sprintf("%s: its address changes from %s to %s",
			m.Node.Name, v.former[m.Node.Name].Address, m.Node.Address))
	}
	return lines
}

// ControlPlanes returns the control planes among [Moves.Machines].
func (v Moves) ControlPlanes() []*fleet.Machine {
	return slices.DeleteFunc(v.Machines(), func(m *fleet.Machine) bool { return m.Node.Role != config.ControlPlane })
}
