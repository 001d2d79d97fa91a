package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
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
			return changeEtcd(cmd, &flags, admin.Promote(args[0]), tellMembership("votes"))
		},
	}
	flags.add(cmd)
	return cmd
}

func newEtcdRemove() *cobra.Command {
	var flags clusterFlags
	var how admin.RemoveOptions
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
			return changeEtcd(cmd, &flags, admin.Remove(how), tellMembership("removed"))
		},
	}
	flags.add(cmd)
	yesFlag(cmd, &flags.yes)
	addNoSnapshot(cmd, &how.NoSnapshot)
	cmd.Flags().BoolVar(&how.Force, "force", false, "also remove a healthy member of a declared control plane")
	return cmd
}

func tellMembership(verb string) func(*ui.Output, status.MembershipChange, error) error {
	return func(o *ui.Output, done status.MembershipChange, failed error) error {
		if failed != nil {
			return failed
		}
		return o.EtcdMembership(&done, verb)
	}
}
