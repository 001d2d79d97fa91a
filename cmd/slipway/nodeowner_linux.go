package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

// requireOwner makes commands refuse a request that does not name the cluster and the node that m belongs to.
func requireOwner(m machine.Machine, commands ...*cobra.Command) []*cobra.Command {
	for _, cmd := range commands {
		cmd.PreRunE = func(*cobra.Command, []string) error {
			var request node.Owner
			if err := json.Unmarshal([]byte(cmp.Or(os.Getenv(node.OwnerVariable), "{}")), &request); err != nil {
				return fmt.Errorf("read %s: %w", node.OwnerVariable, err)
			}
			inv, err := inventory.Read(m)
			if err != nil {
				return err
			}
			return inv.Owner().Admit(request)
		}
	}
	return commands
}

func newNodeReplaceOriginal() *cobra.Command {
	return nodeChange("replace-original", "Give a copy's machine the original's cluster ID", "nothing", func(ctx context.Context, m machine.Machine, _ struct{}) error {
		return converge.AdoptOriginalID(ctx, m)
	})
}

func newNodeRecord() *cobra.Command {
	return nodeChange("record", "Keep the record of what was applied", "a record", lock.WriteRecord)
}
