package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/node/machine"
)

func newNodeArchives() *cobra.Command {
	return nodeQuestion("archives", "List the archives in a folder of this machine", "a folder", func(ctx context.Context, _ machine.Machine, folder string) ([]schedule.ArchiveInfo, error) {
		return schedule.ListArchives(ctx, store.Dir(folder), true)
	})
}

func newNodeReadArchive() *cobra.Command {
	return &cobra.Command{
		Use: "read-archive", Short: "Print the objects of the archive on standard input", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			found, err := verify.ReadObjectsFrom(cmd.Context(), cmd.InOrStdin())
			if err != nil {
				return err
			}
			return printJSON(cmd.OutOrStdout(), found)
		},
	}
}
