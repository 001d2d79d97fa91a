package declaration

import (
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// GuardLocalRollback returns an error if slipway init or join made this machine, because slipway rollback cannot revert
// an upgrade by hand. It returns nil on any other machine.
func GuardLocalRollback() error {
	_, local, err := LoadLocalNode(fleet.Local{})
	if err != nil {
		return nil //nolint:nilerr // on other machines, a cluster file says which cluster is meant
	}
	remedy := "it goes forward: slipway upgrade plan, on a control plane, shows what is left; a machine that does not come through is put back by itself"
	var j journal.VersionChange
	if dir, err := statedir.OpenReadOnly(StateDir); err == nil && local.Role == config.ControlPlane {
		if found, err := dir.Get(journal.VersionChangeFile, &j); found && err == nil && j.Snapshot != "" {
			remedy += fmt.Sprintf("; what etcd held before %s is in %s", j.To, j.Snapshot)
		}
	}
	return exit.New(exit.Input, "a change of version that is made by hand is not taken back", remedy)
}
