package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/drill/report"
)

func newDrillWatch() *cobra.Command {
	var flags drillFlags
	var long time.Duration
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Put load on the cluster while you change something yourself",
		Long: `Drill watch only puts the load on the cluster for a while. Meanwhile you pull a cable, restart a
machine or apply a change. It reports what clients noticed.

Exit code 0 if every goal is met, 7 if one was missed.`,
		Example: "  slipway drill watch -f cluster.hcl --for 2m --report watch.html",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			if long < time.Second || long > 24*time.Hour {
				return exit.Errorf(exit.Input, "--for %s is not between 1s and 24h", long)
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			_, err = flags.run(cmd, c, "watch", fleet.Options{ReadOnly: true}, func(r *fleet.Fleet) (*report.Report, error) { return drill.Watch(cmd.Context(), r, flags.how, long) })
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &long, "for", time.Minute, "how long to run")
	return cmd
}
