package apply

import (
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
)

// setDefaults decides the settings that the file omits and whose defaults have changed: a new cluster gets the present
// defaults, and an existing one stays as it is. It needs the facts of the control planes.
func setDefaults(f *fleet.Fleet) error {
	found, err := journal.InheritDefaults(f)
	if !found && f.IsNewCluster() {
		journal.NewClusterDefaults().SetDefaults(f.Cluster)
	}
	return err
}
