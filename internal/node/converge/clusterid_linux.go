package converge

import (
	"context"
	"io/fs"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

// AdoptOriginalID changes the cluster ID on a machine of a restored copy to the ID of the original cluster. It locks
// the machine, and is idempotent.
func AdoptOriginalID(ctx context.Context, m machine.Machine) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil || !node.IsCopyID(inv.Cluster) {
		return err
	}
	inv.Cluster = node.OriginalID(inv.Cluster)
	s, err := readLast(m)
	if err == nil {
		s.Cluster = inv.Cluster
		err = writeLast(m, s)
	}
	if err := machine.Ignore(fs.ErrNotExist, err); err != nil {
		return err
	}
	return inventory.Write(m, inv)
}
