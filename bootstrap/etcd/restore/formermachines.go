package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// A former machine was part of the cluster, and the file no longer declares a node at its address: an old control
// plane, or a machine whose node name another machine has now. If one went on running, there would be a second cluster
// beside the restored one.

// nameAndAddress names a machine by both: two machines can have had the same node name.
func nameAndAddress(m *fleet.Machine) string {
	return fmt.Sprintf("%s (%s)", m.Node.Name, m.Node.Address)
}

// findFormer finds the former machines, and adds them to the fleet and the journal. The restore stops those that
// answer. The user must confirm that the others are dead.
func (r *Restore) findFormer(ctx context.Context) error {
	candidates, err := r.formerCandidates(ctx)
	if err != nil {
		return err
	}
	if err := r.guardGone(candidates); err != nil {
		return err
	}
	r.fleet.DeclareFormer(candidates)
	if err := r.fleet.RunParallelStage("former", r.fleet.Former, func(m *fleet.Machine, _ event.Sink) error {
		return r.mode.judgeFormer(ctx, r, m, slices.Contains(r.options.Gone, m.Node.Name))
	}); err != nil {
		return err
	}
	r.fleet.DropFormer(func(m *fleet.Machine) bool { // it was reset, or is in another cluster by now
		return m.Host != nil && m.Facts.Cluster != r.fleet.Certs.ClusterID()
	})
	r.journal.Former = nil
	for _, f := range r.fleet.Former {
		r.journal.Former = append(r.journal.Former,
			journal.FormerNode{Name: f.Node.Name, Role: f.Node.Role, Address: f.Node.Address})
	}
	return nil
}

// formerCandidates lists nodes that may be former machines. It knows them from the state directory, or if that is empty
// from the archive; from etcd members that still answer; and from etcd manifests on the machines.
func (r *Restore) formerCandidates(ctx context.Context) ([]config.Node, error) {
	known, err := r.fleet.Dir.Nodes()
	if err != nil {
		return nil, err
	}
	if known, err = r.mode.pastNodes(r, known); err != nil {
		return nil, err
	}
	var out []config.Node
	add := func(n config.Node) {
		at := func(o config.Node) bool { return o.Address == n.Address }
		if (n.Role == config.ControlPlane || r.fleet.Declares(n.Name)) &&
			!slices.ContainsFunc(r.fleet.Cluster.Nodes, at) && !slices.ContainsFunc(out, at) {
			if n.SSH.Alias == "" && n.SSH.User == "" { // this operator has never declared it
				n.SSH = r.fleet.Cluster.SSH
			}
			out = append(out, n)
		}
	}
	for _, w := range r.journal.Former { // the state directory may have forgotten them already
		add(config.Node{Name: w.Name, Role: w.Role, Address: w.Address})
	}
	for _, n := range known { // with their latest names
		add(n)
	}
	for _, m := range r.fleet.ControlPlanes() {
		if m.Facts.Cluster != r.fleet.Certs.ClusterID() {
			continue
		}
		live, err := knownMembers(ctx, r.fleet, m)
		if err != nil {
			return nil, err
		}
		for _, n := range live {
			add(n)
		}
	}
	slices.SortStableFunc(out, func(a, b config.Node) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// guardGone refuses a name in --gone that is declared, or that no former machine had: it may be mistyped.
func (r *Restore) guardGone(candidates []config.Node) error {
	for _, name := range r.options.Gone {
		if slices.ContainsFunc(candidates, func(n config.Node) bool { return n.Name == name }) {
			continue
		}
		if r.fleet.LocalNode != "" {
			if here, err := r.wasLocalMachine(name); err != nil {
				return err
			} else if here {
				return exit.New(exit.Input, "--gone "+name+": it was this machine, by its name or its address",
					"leave it out of --gone: what it was ends with the restore")
			}
		}
		why := "no control plane of that name was part of the cluster"
		if r.fleet.Declares(name) {
			why = "it is in the file, at the address that it had: take its block out, or give it its new address"
		}
		return exit.New(exit.Input, "--gone "+name+": "+why,
			"name control planes that there were and that are not declared any more")
	}
	return nil
}

// maybeCopy reports whether the original cluster may still run beside the restored one. That is ruled out only if this
// restore stops all of its control planes. --gone proves nothing, because a rehearsal uses it too.
func (r *Restore) maybeCopy() bool {
	stops := func(m *fleet.Machine) bool {
		return m.Host != nil && m.Facts.Cluster == r.fleet.Certs.ClusterID()
	}
	return !slices.ContainsFunc(slices.Concat(r.fleet.ControlPlanes(), r.fleet.Former), stops) ||
		slices.ContainsFunc(r.fleet.Former, func(m *fleet.Machine) bool {
			return m.Host == nil
		})
}

// cleanFormer cleans former machines that answer. It records the others, and the next apply that reaches one cleans it.
// A cluster made by hand has no apply: there the user runs slipway reset on them.
func (r *Restore) cleanFormer(ctx context.Context) error {
	var reached []*fleet.Machine
	for _, f := range r.fleet.Former {
		if f.Host != nil {
			reached = append(reached, f)
			continue
		}
		known := slices.ContainsFunc(r.removal.Gone, func(m *fleet.Machine) bool {
			return m.Node.Name == f.Node.Name && m.FormerClusterID != ""
		})
		if r.fleet.LocalNode == "" && !r.fleet.Declares(f.Node.Name) && !known {
			left := r.fleet.NewMachine(f.Node)
			left.FormerClusterID, left.ConnectErr = cmp.Or(r.copyOf, r.fleet.Certs.ClusterID()), f.ConnectErr
			r.removal.Gone = append(r.removal.Gone, left)
		}
		if r.copyOf != "" {
			continue
		}
		r.fleet.Sink.Emit(event.Event{Kind: event.Warning, Node: f.Node.Name,
			Message: fmt.Sprintf("its machine at %s does not answer and could not be cleaned: "+
				"it has its certificates still; keep it off the network, or install it anew", f.Node.Address)})
	}
	return r.fleet.RunParallelStage("clean", reached, func(m *fleet.Machine, sink event.Sink) error {
		return m.Clean(ctx, false, sink)
	})
}
