package stores

import (
	"context"
	"os"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

func findInOwn(_ context.Context, m machine.Machine) ([]node.Damage, error) {
	return findBrokenJSON(m, node.InventoryFile, node.InventoryCopy, node.LastStateFile, node.OperationFile,
		node.RenewalFile, layout.Home+"/firewall/*.json")
}

// moveOwnAside writes the inventory again from its other copy. A converge or a timer makes the other files anew.
func moveOwnAside(_ context.Context, m machine.Machine, found []node.Damage) error {
	inv, err := inventory.Read(m)
	if err != nil {
		return err
	}
	for _, d := range found {
		if d.Path != node.InventoryFile && d.Path != node.InventoryCopy {
			err = setAside(m, d.Path, durable.Rename)
		} else if err = setAside(m, d.Path, os.Link); err == nil { // without the file, the machine would be in no cluster
			err = inventory.Write(m, inv)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
