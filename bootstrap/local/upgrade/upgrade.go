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

// Upgrade holds the state of one slipway upgrade command on one machine. Call only one of its methods.
type Upgrade struct {
	fleet          *fleet.Fleet
	change         *journal.VersionChange // nil if there is nothing to upgrade
	declared       *declaration.Upgrade   // the cluster's unfinished upgrade, from the API; nil if there is none
	openForJoining bool                   // the cluster is open for joining: the API holds its declaration
}

// New returns an [Upgrade] for the machine f.LocalNode. It does no I/O.
func New(f *fleet.Fleet) *Upgrade {
	return &Upgrade{fleet: f}
}

func (u *Upgrade) rollout() *rollout.Rollout {
	return &rollout.Rollout{Fleet: u.fleet, Change: u.change}
}

// refresh loads the keys, and reads the declaration and any unfinished upgrade from the API. If no API server is
// ready, it returns false and relies on the local journal, which must show an unfinished upgrade. That happens while
// the only control plane is upgraded.
func (u *Upgrade) refresh(ctx context.Context) (apiReady bool, err error) {
	if u.fleet.Certs, err = u.fleet.ReadStoredCerts(); err != nil {
		return false, fmt.Errorf("read the cluster's certificates: %w", err)
	}
	var reasons []error
	for _, n := range localFirst(u.fleet, u.fleet.Cluster.ControlPlanes()) {
		client, err := u.fleet.ConnectReadyAPI(ctx, n.Address)
		if err != nil {
			reasons = append(reasons, fleet.NodeError(n.Name, err))
			continue
		}
		if err := u.readDeclaration(ctx, client.Typed); err != nil {
			return false, err
		}
		return true, setMachines(u.fleet)
	}
	j, err := u.readJournal()
	if err != nil {
		return false, err
	}
	if !j.Unfinished() {
		return false, fmt.Errorf("a change of version needs a cluster that serves: no API server is ready: %w",
			errors.Join(reasons...))
	}
	return false, setMachines(u.fleet)
}

// setMachines makes the control planes the fleet's machines, with this one first.
func setMachines(f *fleet.Fleet) error {
	if f.DeclareLocalControlPlanes() == nil {
		return fleet.UnfitError(f.LocalNode, "the cluster's declaration does not know this machine among its control planes",
			"slipway reset, then join it again")
	}
	return nil
}

// localFirst returns a copy of nodes in which this machine comes first.
func localFirst(f *fleet.Fleet, nodes []config.Node) []config.Node {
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

// readJournal reads this machine's record of the last upgrade. The result is the zero value if there is none.
func (u *Upgrade) readJournal() (j journal.VersionChange, err error) {
	if u.fleet.Dir == nil {
		return j, nil
	}
	_, err = u.fleet.Dir.Get(journal.VersionChangeFile, &j)
	return j, err
}
