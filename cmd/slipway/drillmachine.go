package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/report"
)

func newDrillMachineLoss() *cobra.Command {
	var flags drillFlags
	cmd := &cobra.Command{
		Use:   "machine-loss",
		Short: "Cut a worker's power, under load",
		Long: `Drill machine-loss starts a StatefulSet's pod on a worker, and cuts that machine's power through its
BMC. It waits until the pod runs elsewhere, and switches the machine on again. All other pods of the
worker are killed and moved, too.

Goals: the pod runs elsewhere within 60 s, no outage of the API over 3 s, no acknowledged write
lost, and the node comes back into service by itself. Exit code 7 if one is missed.

If it is interrupted, it switches the machine on first. If it is killed, run slipway power on.`,
		Example: "  slipway drill machine-loss -f cluster.hcl --node w-2 --report machine.html",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			_, err = flags.run(cmd, c, cmd.Name(), fleet.Options{}, func(f *fleet.Fleet) (*report.Report, error) { return drill.MachineLoss(cmd.Context(), f, flags.how) })
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "calm", 5*time.Second, "how long to measure before and after the change")
	cmd.Flags().StringVar(&flags.how.Node, "node", "", "the worker to switch off (default: the last one with a BMC)")
	flags.completeNames(cmd, "node", func(c *config.Cluster) []string { return nodeNames(c.Workers()) })
	return cmd
}
