package main

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/plan"
)

func newRollback() *cobra.Command {
	var flags clusterFlags
	var yes, full bool
	var bundle, overrule string
	cmd := &cobra.Command{
		Use:   "rollback",
		Short: "Undo the last change of the Kubernetes version",
		Long: `Rollback returns every changed node to the old Kubernetes version: workers first, drained in
batches, then the control planes one at a time. It works during an upgrade and after it, as long as
the old API servers can read everything that is stored. If they cannot, it names the objects, and
the snapshot that was taken before the upgrade.

It shows the plan and asks. You can interrupt it at any moment; run it again to finish. Afterwards,
write the old version into the cluster file, or the next apply upgrades again.

Rollback is only for clusters that slipway apply manages. In a cluster that you upgrade by hand,
finish the upgrade: slipway upgrade plan shows what is left.`,
		Example: "  slipway rollback -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if !cmd.Flags().Changed("file") {
				if err := declaration.GuardLocalRollback(); err != nil {
					return err
				}
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			if bundle != "" {
				if c.Bundle, err = filepath.Abs(bundle); err != nil {
					return err
				}
			}
			options := apply.Options{Rollback: true, Overrule: overrule, SkipUnreachable: true}
			var skipped error
			var p *plan.Plan
			var from, to string
			if !yes {
				_, err = followOn(o, c, flags.timeout, "rollback", true, flags.options(), func(r *fleet.Fleet) (err error) {
					back := apply.New(r, options)
					p, err = back.Plan(cmd.Context())
					if err != nil {
						return err
					}
					from, to = p.From, p.Kubernetes
					return back.GuardReverts(p)
				})
				if err != nil {
					return err
				}
				if err := o.Plan(p, full); err != nil {
					return err
				}
				for _, risk := range p.Risks {
					o.Warn("%s.", risk)
				}
				if err := agreed(cmd, c.Name, "Take %q back from Kubernetes %s to %s? Type its name to go on: ", c.Name, from, to); err != nil {
					return err
				}
			}
			feed, err := followOn(o, c, flags.timeout, "rollback", false, flags.options(), func(r *fleet.Fleet) error {
				back := apply.New(r, options)
				now, err := back.Plan(cmd.Context())
				if err != nil {
					return err
				}
				if !yes && !allShown(now.Risks, p.Risks) {
					return changedSinceShown()
				}
				from, to = now.From, now.Kubernetes
				if err := back.Run(cmd.Context(), now); err != nil {
					return err
				}
				skipped = back.Incomplete()
				return nil
			})
			if err != nil {
				return err
			}
			o.Times(feed.Times())
			o.Note("The cluster is back from Kubernetes %s to %s. Write kubernetes = %q into %s, or the next apply upgrades again.", from, to, to, flags.file)
			return skipped
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &yes)
	overruleFlag(cmd, &overrule)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&full, "full", false, "show every change of the plan")
	cmd.Flags().StringVar(&bundle, "bundle", "", "bundle of the old version (default: found beside the bundle that the file names, the file or the program)")
	return cmd
}
