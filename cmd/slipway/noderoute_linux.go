package main

import (
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node/network"
)

// newNodeRoute returns the command that the unit slipway-route runs on a machine without a default route.
func newNodeRoute() *cobra.Command {
	var remove bool
	cmd := &cobra.Command{
		Use: "route RANGE INTERFACE", Short: "Add the route to the service range", Args: cobra.ExactArgs(2),
		RunE: func(_ *cobra.Command, args []string) error {
			services, err := netip.ParsePrefix(args[0])
			switch {
			case err != nil:
				return exit.Wrap(err).WithCode(exit.Input)
			case remove:
				return network.DeleteServiceRoute(services, args[1])
			}
			return network.AddServiceRoute(services, args[1])
		},
	}
	cmd.Flags().BoolVar(&remove, "delete", false, "delete the route instead")
	return cmd
}
