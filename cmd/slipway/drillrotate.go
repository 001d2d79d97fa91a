package main

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/drill/report"
)

func newDrillRotate() *cobra.Command {
	var flags drillFlags
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Replace all keys under load, and prove that the old ones are useless",
		Long: `Drill rotate replaces the three CAs, the service-account key and the encryption key, as slipway certs
rotate does, including its last phase. This is a real rotation: afterwards, all kubeconfigs and
tokens from before no longer work. The load includes a client that acts as a pod does, and that
knows only the old CA.

The drill then tries each old key at every API server, kubelet and etcd member, and looks for values
of the old encryption key. The same attempt with the new key must succeed.

Goals: no failed API request, no restart of a user's pod, under 5 minutes up to the last phase, and
no old key works. Exit code 0 if all are met, 7 if the keys were replaced and a goal was missed.

If it is interrupted, the rotation is unfinished: run slipway certs rotate, and then the same with
--finish.`,
		Example: "  slipway drill rotate -f cluster.hcl --agree prod --report rotate.html",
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
				return drill.Rotate(cmd.Context(), f, flags.how)
			})
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "calm", 5*time.Second, "how long to measure before and after the change")
	return cmd
}
