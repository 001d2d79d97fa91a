package main

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/state/declaration"
)

func newRollback() *cobra.Command {
	var flags clusterFlags
	var full bool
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
			if !cmd.Flags().Changed("file") {
				if err := declaration.GuardLocalRollback(); err != nil {
					return err
				}
			}
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			if bundle != "" {
				if r.cluster.Bundle, err = filepath.Abs(bundle); err != nil {
					return err
				}
			}
			r.showsTimes, r.alwaysAsks = true, true
			p, err := applyOverruling(r, apply.Options{Rollback: true, Overrule: overrule, SkipUnreachable: true}, full)
			if err != nil {
				return err
			}
			r.out.Note("The cluster is back from Kubernetes %s to %s. Write kubernetes = %[2]q into %s, or the next apply upgrades again.",
				p.Changes.From, p.Changes.Kubernetes, flags.file)
			return p.Incomplete()
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &flags.yes)
	overruleFlag(cmd, &overrule)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&full, "full", false, "show every change of the plan")
	cmd.Flags().StringVar(&bundle, "bundle", "", "bundle of the old version (default: found beside the bundle that the file names, the file or the program)")
	return cmd
}
