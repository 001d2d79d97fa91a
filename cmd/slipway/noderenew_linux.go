package main

import (
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/renew"
)

// newNodeRenewDue is what the timer slipway-renew starts on every control plane.
func newNodeRenewDue() *cobra.Command {
	var lifetime time.Duration
	cmd := &cobra.Command{
		Use: "renew-due", Short: "Renew the certificates of this control plane that are due", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if lifetime <= 0 {
				return exit.New(exit.Input, "--lifetime is missing: run systemctl start slipway-renew", "")
			}
			renewed, err := renew.ControlPlane(cmd.Context(), machine.Machine{}, renew.Options{Lifetime: lifetime, Now: time.Now()})
			if len(renewed) > 0 {
				cmd.Println("renewed:", strings.Join(renewed, ", "))
			}
			return err
		},
	}
	cmd.Flags().DurationVar(&lifetime, "lifetime", 0, "how long the new certificates last")
	return cmd
}

func newNodeRenew() *cobra.Command {
	return nodeQuestion("renew", "Renew all certificates of the machine, and print their names", "a request", renew.All)
}
