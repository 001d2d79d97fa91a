package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/ui/look"
)

func newDestroy() *cobra.Command {
	var flags clusterFlags
	var yes bool
	var how apply.DestroyOptions
	cmd := &cobra.Command{
		Use:   "destroy",
		Short: "Remove the cluster from the machines and leave them as they were",
		Long: `Destroy stops everything and removes every file, unit, mount, interface and rule that Slipway made.
It restores the files that it had replaced. Kernel modules stay loaded until the next boot.

Two things cannot be recreated, so they are moved aside and not deleted: etcd's data, to
/var/lib/slipway-removed on its machine, and the state directory. --purge deletes the data on the
machines.

Destroy first asks every machine which cluster and node it is. If one is not what the file says,
nothing is changed, also with --yes. To clean a machine of another cluster, or of one that nobody
knows any more, run slipway reset on it, or name that cluster with --owner.

All machines must answer, or nothing is changed. --skip-unreachable skips those that do not, names
them, and ends with exit code 4. Run destroy again when they answer. Until then, keep them off the
network: they still have their certificates, and start their old programs again.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			if !yes {
				var targets []*fleet.Machine
				_, err := followOn(o, c, flags.timeout, "destroy", true, fleet.Options{}, func(r *fleet.Fleet) (err error) {
					targets, _, err = apply.FindTargets(cmd.Context(), r, how)
					return err
				})
				if err != nil {
					return err
				}
				names := strings.Join(sanitize.Lines(fleet.Names(targets), 20), ", ")
				if err := agreed(cmd, c.Name, "Destroy cluster %q on %s (%s)? Type its name to go on: ", c.Name, look.Plural(len(targets), "machine"), names); err != nil {
					return err
				}
			}
			var moved string
			feed, err := followOn(o, c, flags.timeout, "destroy", false, flags.options(), func(r *fleet.Fleet) (err error) {
				moved, err = apply.Destroy(cmd.Context(), r, how)
				return err
			})
			if moved == "" {
				return err
			}
			o.Times(feed.Times())
			o.Note("The cluster is gone. Its state directory was moved to %s.", moved)
			return err
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &yes)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&how.Purge, "purge", false, "delete etcd's data and snapshots on the machines instead of moving them aside")
	cmd.Flags().BoolVar(&how.SkipUnreachable, "skip-unreachable", false, "skip machines that do not answer, and clean the others")
	cmd.Flags().StringVar(&how.Owner, "owner", "", "also clean declared machines that belong to the cluster with this ID or name")
	return cmd
}
