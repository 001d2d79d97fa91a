package lock

import (
	"context"
	"encoding/json"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// KeepRecord replaces the machine's copy of the cluster's record. It locks the machine.
// A machine that is in no cluster keeps nothing.
func KeepRecord(ctx context.Context, m machine.Machine, record json.RawMessage) error {
	release, err := Take(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil || inv.Cluster == "" {
		return err
	}
	return files.ReplaceOwn(m.Path(node.RecordFile), record)
}
