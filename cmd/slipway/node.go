package main

import (
	"fmt"
	"io"
	"syscall"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/power"
	"github.com/slipway/slipway/distro/kube/lost"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui/look"
)

func newNode() *cobra.Command {
	cmd := &cobra.Command{Use: "node", Short: "Take a machine out of service and bring it back, or declare it dead"}
	cmd.AddCommand(newNodeOut(), newNodeIn(), newNodeLost())
	for _, verb := range agentVerbs() {
		verb.Hidden = true
		run := verb.RunE
		verb.RunE = func(cmd *cobra.Command, args []string) error {
			syscall.Umask(0o022) // files get the modes that the code asks for
			return run(cmd, args)
		}
		cmd.AddCommand(verb)
	}
	return cmd
}

func newNodeLost() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "lost NAME",
		Short: "Move the pods of a machine that is off",
		Long: `Kubernetes cannot know whether the pods of a silent node still run, so those of StatefulSets wait.
Lost tells it that the machine is off. The node is taken out of service, and its pods are deleted
without grace. When the machine has started again, the node comes back by itself.

Make sure that the machine is off. If it only lost its network, its pods run twice and may damage
their data. With a bmc block, the cluster finds this out by itself.`,
		Example: "  slipway node lost w-1 -f cluster.hcl",
		Args:    asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := flags.runnerOfEither(cmd)
			if err != nil {
				return err
			}
			r.query, r.options.ReadOnly = true, true
			name := args[0]
			p, err := operate(r, power.DeclareLost(name), nil)
			if err != nil {
				return err
			}
			if r.cluster.Cloud != config.OwnCloud {
				r.out.Note("When the machine has started again: kubectl taint node %s %s- %s-", name, corev1.TaintNodeOutOfService, lost.Taint)
			}
			return r.out.Value(p.Value, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "%s is out of service. Deleted %s. slipway status names those that cannot move.\n",
					name, look.Plural(len(p.Value.Deleted), "pod"))
				return err
			})
		},
	}
	flags.add(cmd)
	yesFlag(cmd, &flags.yes)
	return cmd
}
