package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/drill/report"
)

func newDrillMaintain() *cobra.Command {
	var flags drillFlags
	var withoutGate bool
	cmd := &cobra.Command{
		Use:   "maintain",
		Short: "Reboot all machines, under load",
		Long: `Drill maintain reboots every machine, as slipway maintain --reboot always does. It needs three control
planes, three workers and local volumes. Beside the usual load it runs a StatefulSet of three pods on
local volumes, which take 20 s to become ready. Neither that nor the Service's Deployment has a
disruption budget.

Goals: no API request fails after one retry, the Service always answers, and the StatefulSet never
has fewer than two ready pods. Exit code 7 if one is missed.

If it is interrupted, run slipway maintain --reboot always to finish.`,
		Example: "  slipway drill maintain -f cluster.hcl --agree test --report maintain.html",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			_, err = flags.run(cmd, c, cmd.Name(), fleet.Options{}, func(f *fleet.Fleet) (*report.Report, error) {
				return drill.Maintain(cmd.Context(), f, flags.how, withoutGate)
			})
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "calm", 5*time.Second,
		"how long to measure before and after the change")
	cmd.Flags().BoolVar(&withoutGate, "without-gate", false,
		"do not wait for workloads between machines, to see what that prevents; yours may lose replicas, too")
	return cmd
}
