package apply

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/keys"
)

// ensureCerts chooses every node's certificates. It prefers those on the machines, then those of a saved plan.
func (a *Apply) ensureCerts(ctx context.Context) error {
	if a.options.Leaves != nil {
		if err := a.fleet.Certs.OpenLeaves(a.options.Leaves); err != nil {
			return fmt.Errorf("the saved plan cannot be applied: %w: plan again", err)
		}
	}
	return keys.Ensure(ctx, a.fleet)
}

// SealLeaves returns the certificates of the machines that the last Plan changes, encrypted with the cluster's keys.
// A saved plan carries them, because planning does not save new certificates.
func (a *Apply) SealLeaves() ([]byte, error) {
	return a.fleet.Certs.SealLeaves(fleet.Names(fleet.WithChanges(a.fleet.Machines)))
}

// guardUnsavedKeys refuses to create keys that would be lost if the run were interrupted.
func (a *Apply) guardUnsavedKeys() error {
	if a.fleet.Dir.KeysInMemory && (a.fleet.IsNewCluster() || a.takingOver) {
		return fleet.FlagErrorf("keys-in-memory",
			"the first apply creates the cluster's keys, and must save them before the machines have them. "+
				"Run it once without this flag")
	}
	return nil
}
