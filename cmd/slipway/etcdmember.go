package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcdPromote() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "promote NAME|ID",
		Short: "Give a learner its vote when it has caught up",
		Long: `Promote finishes a join that was interrupted and left a learner: a member without a vote. It waits
until the learner has caught up.`,
		Example:           "  slipway etcd promote cp-3 -f cluster.hcl",
		Args:              asUsed,
		ValidArgsFunction: controlPlaneNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			return toldEtcd(cmd, &flags, "promote", false,
				func(r *fleet.Fleet) (*status.MembershipChange, error) {
					return admin.Promote(cmd.Context(), r, args[0])
				},
				func(o *ui.Output, done *status.MembershipChange) error { return o.EtcdMembership(done, "votes") })
		},
	}
	flags.add(cmd)
	return cmd
}

func newEtcdRemove() *cobra.Command {
	var flags clusterFlags
	var how admin.RemoveOptions
	var yes bool
	cmd := &cobra.Command{
		Use:   "remove NAME|ID",
		Short: "Remove a member that is gone for good",
		Long: `Remove deletes a member from etcd. The data on its machine is then useless; the machine can join
again only as a new member.

Remove always refuses if the remaining healthy voters would not be a majority. A healthy member of a
declared control plane needs --force. To remove a machine that works, run slipway reset on it
instead.

First it saves a verified snapshot in the state directory. --no-snapshot skips this.

In a cluster made by hand, run it on another control plane. It also deletes the dead machine's Node
and its entry among the control planes, so that other machines can join and leave again.`,
		Example: `  slipway etcd remove cp-3 -f cluster.hcl
  slipway etcd remove 8e9e05c52164694d --yes`,
		Args:              asUsed,
		ValidArgsFunction: controlPlaneNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			how.Member = args[0]
			how.Confirm = func(m status.MembershipChange) error {
				if yes {
					return nil
				}
				first := " A snapshot is taken first."
				if how.NoSnapshot {
					first = ""
				}
				return agreed(cmd, m.Member, "Remove %s from etcd, for good? Now %s; then %s.%s Type %s to go on: ", m.Member, ui.DescribeMajority(m.Before), ui.DescribeMajority(m.After), first, m.Member)
			}
			return toldEtcd(cmd, &flags, "remove", false,
				func(r *fleet.Fleet) (*status.MembershipChange, error) { return admin.Remove(cmd.Context(), r, how) },
				func(o *ui.Output, done *status.MembershipChange) error { return o.EtcdMembership(done, "removed") })
		},
	}
	flags.add(cmd)
	yesFlag(cmd, &yes)
	addNoSnapshot(cmd, &how.NoSnapshot)
	cmd.Flags().BoolVar(&how.Force, "force", false, "also remove a healthy member of a declared control plane")
	return cmd
}
