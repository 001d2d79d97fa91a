package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/maintain"
)

func newNodeOut() *cobra.Command {
	var flags clusterFlags
	var yes bool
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
			o, err := output(cmd)
			if err != nil {
				return err
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			name := args[0]
			makePlan := func(f *fleet.Fleet) (*maintain.Plan, error) { return maintain.PlanOut(cmd.Context(), f, name) }
			shown, err := showPlan(o, &flags, c, "node out", makePlan)
			if err != nil {
				return err
			}
			if len(shown.Risks) > 0 && !yes {
				if err := confirm(cmd, o, name, "Take the machine out?"); err != nil {
					return err
				}
			}
			if err := runPlan(cmd, o, &flags, c, "node out", makePlan, shown, yes); err != nil {
				return err
			}
			o.Note("%s is out, and may be switched off. To bring it back: slipway node in %[1]s -f %s", name,
				flags.file)
			return nil
		},
	}
	flags.add(cmd)
	yesFlag(cmd, &yes)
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
			o, err := output(cmd)
			if err != nil {
				return err
			}
			result := "%s is not out for maintenance."
			_, err = follow(o, &flags, "node in", true, flags.options(), func(f *fleet.Fleet) error {
				p, err := maintain.PlanIn(cmd.Context(), f, args[0], force)
				if err != nil {
					return err
				}
				if len(p.Steps) > 0 {
					result = "%s is back."
				}
				return p.Run(cmd.Context())
			})
			if err == nil {
				o.Note(result, args[0])
			}
			return err
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "do not wait until the machine is up and healthy")
	return cmd
}
