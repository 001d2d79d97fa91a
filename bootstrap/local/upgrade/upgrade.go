// Package upgrade upgrades Kubernetes in clusters made by hand. Its commands run on the machines themselves, one after the other.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Upgrade is one command of an upgrade by hand, on one machine. Use it for one call.
type Upgrade struct {
	*rollout.Rollout
	change *declaration.Upgrade // the cluster's unfinished upgrade, from the API; nil if there is none
	opened bool                 // the cluster is open for joining: the API holds its declaration
}

// New prepares an upgrade command on the machine f.Here.
func New(f *fleet.Fleet) *Upgrade {
	return &Upgrade{Rollout: &rollout.Rollout{MemberChanges: &membership.MemberChanges{Fleet: f}}}
}

// refresh reads the cluster's declaration and an unfinished upgrade from the API. If no API server is ready, heard is false, and this machine's own
// journal must do: that happens during the upgrade of the only control plane.
func (r *Upgrade) refresh(ctx context.Context) (heard bool, err error) {
	if r.Certs, err = r.StoredCerts(); err != nil {
		return false, fmt.Errorf("read the cluster's certificates: %w", err)
	}
	if err := journal.GuardRestore(r.Fleet); err != nil {
		return false, err
	}
	var reasons []error
	for _, n := range hereFirst(r.Fleet, r.Cluster.ControlPlanes()) {
		client, err := r.APIAt(ctx, n.Address)
		if err != nil {
			reasons = append(reasons, fleet.NodeError(n.Name, err))
			continue
		}
		if err := r.readDeclaration(ctx, client.Typed); err != nil {
			return false, err
		}
		return true, setMachines(r.Fleet)
	}
	j, err := r.journal()
	if err != nil {
		return false, err
	}
	if !j.Unfinished() {
		return false, fmt.Errorf("a change of version needs a cluster that serves: no API server is ready: %w", errors.Join(reasons...))
	}
	return false, setMachines(r.Fleet)
}

// setMachines makes f.Machines the control planes, this one first. There is no SSH to the others, only their API servers and etcd.
func setMachines(f *fleet.Fleet) error {
	f.Machines = nil
	for _, n := range hereFirst(f, f.Cluster.ControlPlanes()) {
		m := f.NewMachine(n)
		if n.Name == f.Here {
			m.UseThis()
		} else {
			m.Host = host.Beside(n.Name)
		}
		f.Machines = append(f.Machines, m)
	}
	if len(f.Machines) == 0 || f.Machines[0].Agent == nil {
		return fleet.Unfit(f.Here, "the cluster's declaration does not know this machine among its control planes", "slipway reset, then join it again")
	}
	return nil
}

// hereFirst sorts nodes so that this machine comes first.
func hereFirst(f *fleet.Fleet, nodes []config.Node) []config.Node {
	out := slices.Clone(nodes)
	slices.SortStableFunc(out, func(a, b config.Node) int {
		switch f.Here {
		case b.Name:
			return 1
		case a.Name:
			return -1
		}
		return 0
	})
	return out
}

// journal reads this machine's record of the last upgrade; empty if there is none.
func (r *Upgrade) journal() (j journal.VersionChange, err error) {
	if r.Dir == nil {
		return j, nil
	}
	_, err = r.Dir.Get(journal.VersionChangeFile, &j)
	return j, err
}

// examine inspects and checks this machine, and works out what will change on it.
func examine(ctx context.Context, f *fleet.Fleet) (warnings []string, err error) {
	all := f.Machines
	f.Machines = all[:1] // of the others nothing can be seen from here
	defer func() { f.Machines = all }()
	if err := f.EachStage("facts", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.Look(ctx) }); err != nil {
		return nil, err
	}
	if err := lock.GuardFacts(f, false); err != nil {
		return nil, err
	}
	m := f.Machines[0]
	if m.Facts.Cluster != f.Certs.ClusterID() {
		return nil, fleet.Unfit(m.Node.Name, "this machine is no longer what it was made: its inventory does not know the cluster", "slipway reset, then join it again")
	}
	var p plan.Plan
	if err := fleet.Preflight(f, &p); err != nil {
		return nil, err
	}
	if m.Node.Role == config.ControlPlane {
		if err := keepEntry(ctx, f, m); err != nil {
			return nil, err
		}
		if err := join.EnsureNodeCerts(f, m.Node); err != nil {
			return nil, err
		}
	}
	err = f.EachStage("diff", f.Machines, func(m *fleet.Machine, _ event.Sink) error {
		if err := m.CompareJoined(ctx); err != nil {
			return err
		}
		spareImages(m)
		return nil
	})
	return p.Warnings, err
}

// spareImages keeps old images on m: until the whole cluster is upgraded, its pods run from them, and could not start again on m after a reboot.
func spareImages(m *fleet.Machine) {
	m.Changes = slices.DeleteFunc(m.Changes, func(c node.Change) bool {
		old := c.Action == node.Delete && c.ID.Kind() == node.KindImage
		if old {
			m.State.Spared = append(m.State.Spared, c.ID)
		}
		return old
	})
}

// keepEntry keeps the initial membership in the manifest of m's etcd as it is: control planes that joined later are no reason to restart it.
func keepEntry(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	was, there, err := membership.ReadEntry(ctx, f, m)
	if err != nil {
		return err
	}
	if f.Entries = nil; there && was != f.Input().EtcdEntry(m.Node) {
		f.Entries = map[string]components.EtcdEntry{m.Node.Name: was}
	}
	return nil
}
