package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcdStatus() *cobra.Command {
	var flags clusterFlags
	how := admin.StatusOptions{Disks: true, Data: true}
	var noData bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show leader, log, space, disk speed and version of each member, and compare their data",
		Long: `Status asks every etcd member, also those that are not in the cluster file, and changes nothing. It
also works without quorum. Then it shows how many members answer, and what to do.

  LOG         entries of the leader that the member has not applied yet
  FREE        share of the database that a defragmentation would free
  QUOTA       share of the size at which etcd accepts no more writes
  FSYNC P99   99 % of the writes to the log were at least this fast since the member
              started; above 10 ms is slow, above 50 ms is too slow
  COMMIT P99  the same for the database; both are known only on the machine itself
  HASH        hash of all data at one revision; equal if the members hold the same data.
              Each member reads its whole database for it; --no-hash skips it

Exit code 0 if all is well, 1 if there is a problem, 5 without quorum.`,
		Example: `  slipway etcd status -f cluster.hcl
  slipway etcd status -f cluster.hcl -o json | jq '.members[] | {name, lag, fsyncP99Seconds}'`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			how.Data = !noData
			return etcdLook(cmd, &flags, "status", how, (*ui.Output).Etcd)
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&noData, "no-hash", false, "do not compare the members' data")
	return cmd
}

func newEtcdMembers() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "members",
		Short: "List the members with their IDs and addresses",
		Long: `Members lists the members of etcd. It also works without quorum: it shows what the member with the
latest data knows. Declared control planes that are not members have no ID. Members that are not in
the cluster file are "not declared".

Exit code 0 if all is well, 1 if there is a problem, 5 without quorum.`,
		Example: "  slipway etcd members -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return etcdLook(cmd, &flags, "members", admin.StatusOptions{}, (*ui.Output).EtcdMembers)
		},
	}
	flags.add(cmd)
	return cmd
}

// etcdLook looks at etcd, shows what it saw, and ends with the exit code that this stands for.
func etcdLook(cmd *cobra.Command, flags *clusterFlags, title string, how admin.StatusOptions, show func(*ui.Output, *status.Etcd) error) error {
	look := func(r *fleet.Fleet) (*status.Etcd, error) { return admin.Status(cmd.Context(), r, how) }
	return toldEtcd(cmd, flags, title, true, look, func(o *ui.Output, s *status.Etcd) error {
		if err := show(o, s); err != nil {
			return err
		}
		return healthCode(s.Health)
	})
}
