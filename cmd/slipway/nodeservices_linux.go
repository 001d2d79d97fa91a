package main

import (
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	service "github.com/slipway/slipway/bootstrap/local/firewall"
	"github.com/slipway/slipway/bootstrap/local/stopnotice"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/network"
	"github.com/slipway/slipway/internal/node/priority"
	"github.com/slipway/slipway/internal/node/renew"
)

// newNodeAccess is the command of a control plane's access service.
func newNodeAccess() *cobra.Command {
	var follow bool
	var endpoint string
	cmd := &cobra.Command{
		Use: "access", Short: "Write the API server's files from the access list", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if follow {
				go func() {
					defer exit.OnPanic()
					priority.Keep(cmd.Context(), toldMachine())
				}()
				go func() {
					defer exit.OnPanic()
					stopnotice.Follow(cmd.Context(), toldMachine(), endpoint)
				}()
				apiaccess.Follow(cmd.Context(), toldMachine())
				return nil
			}
			return apiaccess.Enforce(toldMachine())
		},
	}
	cmd.Flags().BoolVar(&follow, "follow", false, "keep running: follow the list in etcd, give the control plane priority, and exchange stop notices")
	cmd.Flags().StringVar(&endpoint, "endpoint", "", "ask for stop notices at this `HOST:PORT`, too")
	return cmd
}

// newNodeFirewall is the command of the machine's firewall service.
func newNodeFirewall() *cobra.Command {
	var follow, notices bool
	cmd := &cobra.Command{
		Use: "firewall", Short: "Load the table that closes the cluster's ports", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if notices {
				go func() {
					defer exit.OnPanic()
					stopnotice.Repeat(cmd.Context(), toldMachine())
				}()
			}
			switch {
			case follow:
				service.Follow(cmd.Context(), toldMachine())
			case notices:
				<-cmd.Context().Done()
			default:
				return new(firewall.Keeper).Restore(toldMachine())
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&follow, "follow", false, "keep running, and admit the machines that join")
	cmd.Flags().BoolVar(&notices, "notices", false, "keep running, and repeat the stop notices while no control plane answers")
	return cmd
}

// newNodeRenewDue is what the timer slipway-renew starts on every control plane.
func newNodeRenewDue() *cobra.Command {
	var lifetime time.Duration
	cmd := &cobra.Command{
		Use: "renew-due", Short: "Renew the certificates of this control plane that are due", Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if lifetime <= 0 {
				return exit.New(exit.Input, "--lifetime is missing: run `systemctl start slipway-renew`", "")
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
