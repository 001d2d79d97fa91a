// Package upgrade upgrades Kubernetes in clusters made by hand. Its commands run on the machines themselves, one after the other.
package upgrade

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/config"
)

// Upgrade is one command of an upgrade by hand, on one machine. Use it for one call.
type Upgrade struct {
	fleet    *fleet.Fleet
	change   *journal.VersionChange // nil if there is nothing to upgrade
	declared *declaration.Upgrade   // the cluster's unfinished upgrade, from the API; nil if there is none
	opened   bool                   // the cluster is open for joining: the API holds its declaration
}

// New prepares an upgrade command on the machine f.Here.
func New(f *fleet.Fleet) *Upgrade {
	return &Upgrade{fleet: f}
}

func (r *Upgrade) rollout() *rollout.Rollout {
	return &rollout.Rollout{Fleet: r.fleet, Change: r.change}
}

// refresh reads the cluster's declaration and an unfinished upgrade from the API. If no API server is ready, heard is false, and this machine's own
// journal must do: that happens during the upgrade of the only control plane.
func (r *Upgrade) refresh(ctx context.Context) (heard bool, err error) {
	if r.fleet.Certs, err = r.fleet.StoredCerts(); err != nil {
		return false, fmt.Errorf("read the cluster's certificates: %w", err)
	}
	if err := journal.GuardRestore(r.fleet); err != nil {
		return false, err
	}
	var reasons []error
	for _, n := range hereFirst(r.fleet, r.fleet.Cluster.ControlPlanes()) {
		client, err := r.fleet.APIAt(ctx, n.Address)
		if err != nil {
			reasons = append(reasons, fleet.NodeError(n.Name, err))
			continue
		}
		if err := r.readDeclaration(ctx, client.Typed); err != nil {
			return false, err
		}
		return true, setMachines(r.fleet)
	}
	j, err := r.journal()
	if err != nil {
		return false, err
	}
	if !j.Unfinished() {
		return false, fmt.Errorf("a change of version needs a cluster that serves: no API server is ready: %w", errors.Join(reasons...))
	}
	return false, setMachines(r.fleet)
}

// setMachines makes the control planes the fleet's machines, with this one first.
func setMachines(f *fleet.Fleet) error {
	if f.DeclareLocalControlPlanes() == nil {
		return fleet.Unfit(f.LocalNode, "the cluster's declaration does not know this machine among its control planes", "slipway reset, then join it again")
	}
	return nil
}

// hereFirst sorts nodes so that this machine comes first.
func hereFirst(f *fleet.Fleet, nodes []config.Node) []config.Node {
	out := slices.Clone(nodes)
	slices.SortStableFunc(out, func(a, b config.Node) int {
		switch f.LocalNode {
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
	if r.fleet.Dir == nil {
		return j, nil
	}
	_, err = r.fleet.Dir.Get(journal.VersionChangeFile, &j)
	return j, err
}
