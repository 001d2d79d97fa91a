package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/relay"
)

func newNodeStore() *cobra.Command {
	return &cobra.Command{
		Use: "store", Short: "Keep blobs from a tar stream on standard input", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return machine.Machine{}.Blobs().Receive(cmd.InOrStdin())
		},
	}
}

func newNodeMissing() *cobra.Command {
	return nodeVerb("missing", "Print which blobs of a list are not kept", "a list of digests", func(cmd *cobra.Command, digests []string) error {
		missing, err := machine.Machine{}.Blobs().Missing(digests)
		if err != nil {
			return err
		}
		if missing == nil {
			missing = []string{} // an empty list, not null
		}
		return printJSON(cmd.OutOrStdout(), missing)
	})
}

func newNodeServe() *cobra.Command {
	return &cobra.Command{
		Use: "serve", Short: "Pass files on to other machines, until standard input ends", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return relay.Serve(cmd.InOrStdin(), cmd.OutOrStdout(), machine.Machine{}.Blobs())
		},
	}
}

func newNodeFetch() *cobra.Command {
	return nodeVerb("fetch", "Get blobs from another machine", "an order", func(cmd *cobra.Command, o relay.FetchRequest) error {
		return relay.Fetch(cmd.Context(), o, machine.Machine{}.Blobs())
	})
}
