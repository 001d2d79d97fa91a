package main

import (
	"context"
	"encoding/json"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

// newNodeAccess is the command of a control plane's access service.
func newNodeAccess() *cobra.Command {
	var follow bool
	cmd := &cobra.Command{
		Use: "access", Short: "Write the API server's files from the access list", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if follow {
				apiaccess.Follow(cmd.Context(), toldMachine())
				return nil
			}
			return apiaccess.Enforce(toldMachine())
		},
	}
	cmd.Flags().BoolVar(&follow, "follow", false, "keep running, and follow the list in etcd")
	return cmd
}

func newNodeMergeAccess() *cobra.Command {
	return nodeChange("merge-access", "Add grants and revocations to the access list", "an access list",
		func(_ context.Context, m machine.Machine, text json.RawMessage) error {
			return apiaccess.Update(m, text)
		})
}

func newNodeRestartAPIServer() *cobra.Command {
	return nodeChange("restart-apiserver", "Restart the API server", "nothing", pods.RestartAPIServer)
}
