package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/client/host"
)

func newNodeTunnel() *cobra.Command {
	return &cobra.Command{
		Use: "tunnel", Short: "Open connections for the operator, where sshd forbids forwarding", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return host.ServeTunnels(cmd.Context(), os.Stdin, os.Stdout)
		},
	}
}
