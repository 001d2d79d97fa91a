package main

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/certs/renew"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui/look"
)

func newCertsRenew() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "renew [NODE…]",
		Short: "Renew the machines' certificates now",
		Long: `The machines renew their certificates by themselves, when a third of the lifetime or less is left.
Renew does it now, one machine at a time, for the named nodes or for all.

A control plane signs its certificates again and keeps their keys. Nothing restarts there. A worker
gets new certificates, and its kubelet restarts. Its pods keep running. Machines that do not answer
are skipped, and named at the end.

On a control plane that was made by hand, renew changes only that machine. The former certificates
stay valid until they end. If a key was stolen, use slipway certs rotate.`,
		Example: `  slipway certs renew -f cluster.hcl
  slipway certs renew cp-1 w-2 -f cluster.hcl`,
		Args: asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, names []string) error {
			if err := refuseJoinedWorker(cmd); err != nil {
				return err
			}
			r, err := flags.runnerOfEither(cmd)
			if err != nil {
				return err
			}
			r.nodes, r.query = slices.Concat(r.cluster.ControlPlanes(), r.cluster.Workers()), true
			p, err := operate(r, renew.Renew(names), nil)
			if err != nil && (p == nil || len(p.Value) == 0) {
				return err
			}
			results := p.Value
			return errors.Join(err, r.out.Value(results, func(w io.Writer) error {
				for _, r := range results {
					if _, err := fmt.Fprintf(w, "%s has renewed %s.\n", r.Node, look.Plural(len(r.Renewed), "certificate")); err != nil {
						return err
					}
				}
				return nil
			}))
		},
	}
	flags.add(cmd)
	return cmd
}

// refuseJoinedWorker returns an error with the remedy for expired certificates if cmd runs on a worker that joined by
// hand, and names no cluster file.
func refuseJoinedWorker(cmd *cobra.Command) error {
	own, here, err := declaration.LoadLocal(fleet.Local{})
	if err != nil || cmd.Flags().Changed("file") || // the command reports err when it loads the cluster
		slices.ContainsFunc(own.ControlPlanes(), func(n config.Node) bool { return n.Name == here }) {
		return nil
	}
	return exit.New(exit.Input, "this machine is a worker, whose kubelet renews its certificates by itself",
		"if they have expired, run kubectl delete node "+here+" and slipway join-command on a control plane, and then "+
			"the printed command here")
}
