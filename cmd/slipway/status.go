package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/health"
	"github.com/slipway/slipway/internal/exit"
	"github.com/slipway/slipway/internal/status"
)

func newStatus() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show nodes, components, etcd, certificates and problems",
		Long: `Status checks every machine and the cluster's API, and shows each problem with a remedy. It also
tests that the API accepts writes, names resolve, Services answer, and pods reach other nodes' pods.
It changes nothing but one Lease of its own.

Exit code 0 if healthy, 1 if degraded or if there is no cluster, 5 if etcd has lost its quorum or no
API server answers.

On a control plane that was created or joined by hand, no file is needed. It then checks that
machine, and what the others show to the network.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			var s *status.Status
			c, here, err := flags.which(cmd)
			if err != nil {
				return err
			}
			_, err = followOn(o, c, flags.timeout, "status", true, viewHere(here), func(r *fleet.Fleet) (err error) {
				s, err = health.Status(cmd.Context(), r)
				return err
			})
			if err != nil {
				return err
			}
			if err := o.Status(s); err != nil {
				return err
			}
			switch s.Health {
			case status.Healthy:
				return nil
			case status.Down:
				return &exitError{code: exit.Quorum}
			}
			return &exitError{code: exit.Failed}
		},
	}
	flags.add(cmd)
	return cmd
}
