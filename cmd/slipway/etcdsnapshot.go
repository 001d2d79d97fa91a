package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcdSnapshot() *cobra.Command {
	var flags clusterFlags
	var how snapshots.Options
	cmd := &cobra.Command{
		Use:   "snapshot [PATH]",
		Short: "Save a verified snapshot of etcd",
		Long: `Snapshot copies etcd's data from a healthy follower, or from the leader if there is none. It writes
to PATH, or to snapshots/ in the state directory. The file has mode 0600, because it holds every
Secret (encrypted, if the cluster encrypts them). It is written completely or not at all.

Snapshot verifies the file with etcd's checksum, and compares the hash of its data with that of the
member. This briefly needs as much disk space again as the file.

Without quorum, it copies the files of the member with the latest data, even if its etcd does not
run, and says so. This briefly needs three times the size of the data on that machine.`,
		Example: `  slipway etcd snapshot -f cluster.hcl
  slipway etcd snapshot -f cluster.hcl /backup/etcd-$(date +%F).db`,
		Args: asUsed,
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return nil, cobra.ShellCompDirectiveDefault
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				how.Path = args[0]
			}
			return toldEtcd(cmd, &flags, "snapshot", true,
				func(r *fleet.Fleet) (*status.Snapshot, error) { return snapshots.Save(cmd.Context(), r, how) },
				(*ui.Output).EtcdSnapshot)
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&how.Force, "force", false, "replace PATH if it exists")
	return cmd
}
