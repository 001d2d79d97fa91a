package lock

import (
	"context"
	"encoding/json"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// WriteRecord replaces the machine's copy of the record of what was applied to the cluster. It locks the machine, and
// does nothing on one that is in no cluster.
func WriteRecord(ctx context.Context, m machine.Machine, record json.RawMessage) error {
	release, err := Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil || inv.Cluster == "" {
		return err
	}
	return files.ReplacePrivate(m.Path(node.RecordFile), record)
}
