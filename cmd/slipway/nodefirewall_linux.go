package main

import (
	"github.com/spf13/cobra"

	service "github.com/slipway/slipway/bootstrap/local/firewall"
	"github.com/slipway/slipway/internal/node/firewall"
)

// newNodeFirewall is the command of the machine's firewall service.
func newNodeFirewall() *cobra.Command {
	var follow bool
	cmd := &cobra.Command{
		Use: "firewall", Short: "Load the table that closes the cluster's ports", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if follow {
				service.Follow(cmd.Context(), toldMachine())
				return nil
			}
			return firewall.Restore(cmd.Context(), toldMachine())
		},
	}
	cmd.Flags().BoolVar(&follow, "follow", false, "keep running, and admit the machines that join")
	return cmd
}
