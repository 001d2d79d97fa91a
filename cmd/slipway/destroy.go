package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/apply"
)

func newDestroy() *cobra.Command {
	var flags clusterFlags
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
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			r.showsTimes = true
			p, err := operate(r, apply.Destroy(how), nil)
			if p != nil && p.Value != "" {
				r.out.Note("The cluster is gone. Its state directory was moved to %s.", p.Value)
			}
			return err
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &flags.yes)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&how.Purge, "purge", false, "delete etcd's data and snapshots on the machines instead of moving them aside")
	cmd.Flags().BoolVar(&how.SkipUnreachable, "skip-unreachable", false, "skip machines that do not answer, and clean the others")
	cmd.Flags().StringVar(&how.Owner, "owner", "", "also clean declared machines that belong to the cluster with this ID or name")
	return cmd
}
