package main

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/bootstrap/maintain"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/power"
	"github.com/slipway/slipway/distro/kube/lost"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/ui/look"
)

func newNode() *cobra.Command {
	cmd := &cobra.Command{Use: "node", Short: "Work on single machines", Example: `  slipway node scan               collect the SSH host keys of new machines
  slipway node out w-1            drain a machine, for work on it
  slipway node in w-1             bring it back
  slipway node lost w-1           move the pods of a machine that is off
  slipway node power cycle w-1    cut its power through its BMC, and switch it on again`}
	cmd.AddCommand(newNodeScan(), newNodeOut(), newNodeIn(), newNodeLost(), newNodePower())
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
		Use:   "lost [NODE…]",
		Short: "Move the pods of a machine that is off",
		Long: `Kubernetes cannot know whether the pods of a silent node still run, so those of StatefulSets wait.
Lost tells it that the machine is off. The node is taken out of service, and its pods are deleted
without grace. When the machine has started again, Slipway's cloud controller brings the node back.

Make sure that the machine is off. If it only lost its network, its pods run twice and may damage
their data. With a bmc block, that controller finds this out by itself.

With -l, it gives up a whole rack. You confirm each name. If one machine shows a sign of life, nothing
is changed.`,
		Example: "  slipway node lost w-1 -f cluster.hcl\n  slipway node lost -l topology.kubernetes.io/zone=b",
		Args:    asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := flags.runnerOfEither(cmd)
			if err != nil {
				return err
			}
			r.query, r.options.ReadOnly = true, true
			op, err := chooseLost(r, &flags, args)
			if err != nil {
				return err
			}
			p, err := operate(r, op, nil)
			if p == nil {
				return err
			}
			for _, n := range p.Value {
				err = errors.Join(err, showLost(r, n))
			}
			return err
		},
	}
	flags.addChange(cmd)
	flags.addSelector(cmd)
	return cmd
}

// chooseLost returns the operation for the nodes that are named or selected. Only a person can confirm those of a selector.
func chooseLost(r runner, flags *clusterFlags, names []string) (op operation.Operation[*operation.Result[[]power.LostNode]], err error) {
	if !r.cmd.Flags().Changed("selector") {
		names, err = flags.requireNodes(r, names)
		return power.DeclareLost(names...), err
	}
	selector, err := flags.parseSelector(names)
	if err != nil {
		return op, err
	}
	op = power.DeclareSelectedLost(selector)
	if r.dryRun || !r.yes && canAsk(r.cmd, r.out) {
		return op, nil
	}
	p, err := prepareOnly(r, op)
	if err != nil {
		return op, err
	}
	return op, exit.New(exit.Input, "nothing was changed: each node that -l has chosen must be confirmed by its name",
		"make sure that each machine is off, and name them: `slipway node lost "+p.Subject+" --yes`")
}

func showLost(r runner, n power.LostNode) error {
	if r.cluster.Cloud != config.OwnCloud {
		r.out.Note("When the machine has started again: `kubectl taint node %s %s- %s-`", n.Node, corev1.TaintNodeOutOfService, lost.Taint)
	}
	return r.out.Value(n, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "%s is out of service. Deleted %s. %s names those that cannot move.\n",
			n.Node, look.Plural(len(n.Deleted), "pod"), r.out.Call.Text("`slipway status`"))
		return err
	})
}

func newNodeOut() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "out [NODE…]",
		Short: "Drain machines and take them out of service, for work on them",
		Long: `Out drains the node, and moves the endpoint's address and etcd's leadership to other machines. Then
you may switch the machine off. Until slipway node in, the node stays cordoned and is not fenced,
status reports it as out for maintenance, and apply goes on without it.

Only one control plane can be out. With three or more, the others must keep etcd's quorum. Out asks
first if the API or a workload will have an outage, or if pods lose the data in emptyDir volumes. A
single node is not drained or cordoned.`,
		Example: "  slipway node out w-1 -f cluster.hcl",
		Args:    asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			r.query, r.showsAlways = true, true
			show := func(p *maintain.Plan) error { return showMaintenance(r.out, p) }
			return flags.forEachNode(r, args, func(name string) error {
				if _, err := operate(r, maintain.Out(name), show); err != nil {
					return err
				}
				r.out.Note("%s is out, and may be switched off. To bring it back: `slipway node in %[1]s`", name)
				return nil
			})
		},
	}
	flags.addChange(cmd)
	flags.addSelector(cmd)
	return cmd
}

func newNodeIn() *cobra.Command {
	var flags clusterFlags
	var force bool
	cmd := &cobra.Command{
		Use:   "in [NODE…]",
		Short: "Bring machines back into service",
		Long: `In waits until the machine is up and its node is as healthy as before. Then it uncordons the node,
and waits for the workloads that left it. A node that you had cordoned yourself stays cordoned.

It ends slipway node out, and also brings back a machine on which slipway maintain has stopped. If the
machine was installed anew, run slipway apply first.`,
		Example: "  slipway node in w-1 -f cluster.hcl",
		Args:    asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			r.query = true
			return flags.forEachNode(r, args, func(name string) error {
				p, err := operate(r, maintain.In(name, force), nil)
				if err != nil {
					return err
				}
				if len(p.Steps) == 0 {
					r.out.Note("%s is not out for maintenance.", name)
				} else {
					r.out.Note("%s is back.", name)
				}
				return nil
			})
		},
	}
	flags.addChange(cmd)
	flags.addSelector(cmd)
	unhealthyNode.sets(cmd, &force)
	return cmd
}
