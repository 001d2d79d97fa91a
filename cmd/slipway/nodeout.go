package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/maintain"
)

func newNodeOut() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "out NAME",
		Short: "Take a machine out of service, for work on it",
		Long: `Out drains the node, and moves the endpoint's address and etcd's leadership to other machines. Then
you may switch the machine off. Until slipway node in, the node stays cordoned and is not fenced,
status reports it as out for maintenance, and apply goes on without it.

Only one control plane can be out, and only while the others keep etcd's quorum. Out asks first if
the API or a workload will have an outage.`,
		Example: "  slipway node out w-1 -f cluster.hcl",
		Args:    asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			r.query, r.showsAlways = true, true
			if _, err := operate(r, maintain.Out(args[0]), func(p *maintain.Plan) error { return showMaintenance(r.out, p) }); err != nil {
				return err
			}
			r.out.Note("%s is out, and may be switched off. To bring it back: slipway node in %[1]s -f %s", args[0], flags.file)
			return nil
		},
	}
	flags.add(cmd)
	yesFlag(cmd, &flags.yes)
	return cmd
}

func newNodeIn() *cobra.Command {
	var flags clusterFlags
	var force bool
	cmd := &cobra.Command{
		Use:   "in NAME",
		Short: "Bring a machine back into service",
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
			p, err := operate(r, maintain.In(args[0], force), nil)
			if err != nil {
				return err
			}
			if len(p.Steps) == 0 {
				r.out.Note("%s is not out for maintenance.", args[0])
			} else {
				r.out.Note("%s is back.", args[0])
			}
			return nil
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "do not wait until the machine is up and healthy")
	return cmd
}
