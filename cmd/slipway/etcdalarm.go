package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcdAlarm() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "alarm",
		Short: "List and clear alarms, recover from a full database",
		Long: `A member raises the alarm NOSPACE when its database has reached the quota: etcd then accepts no more
writes. It raises CORRUPT when its data differs from that of the others. An alarm stays until it is
cleared.`,
	}
	cmd.AddCommand(newEtcdAlarmList(), newEtcdAlarmRecover(), newEtcdAlarmDisarm())
	return cmd
}

func newEtcdAlarmList() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the alarms; exit code 1 if there are any",
		Args:  asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list := func(f *fleet.Fleet) ([]status.Alarm, error) { return admin.Alarms(cmd.Context(), f) }
			return toldEtcd(cmd, &flags, "alarm list", true, list, func(o *ui.Output, alarms []status.Alarm) error {
				if err := o.EtcdAlarms(alarms); err != nil || len(alarms) == 0 {
					return err
				}
				return quietExit(exit.Failed)
			})
		},
	}
	flags.add(cmd)
	return cmd
}

func newEtcdAlarmDisarm() *cobra.Command {
	var flags clusterFlags
	var force bool
	cmd := &cobra.Command{
		Use:   "disarm",
		Short: "Clear all alarms after you fixed the cause",
		Long: `Disarm clears all alarms and lists them. If the cause is not fixed, etcd raises the alarm again.
CORRUPT is cleared only if every voter was compared and holds the same data, or with --force: a
voter that is down may be the one that differs.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return changeEtcd(cmd, &flags, admin.Disarm(force), func(o *ui.Output, were []status.Alarm, failed error) error {
				if failed != nil {
					return failed
				}
				return o.EtcdAlarms(were)
			})
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "clear CORRUPT even if members differ or cannot be compared")
	return cmd
}

func newEtcdAlarmRecover() *cobra.Command {
	var flags clusterFlags
	var noSnapshot bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Make a full etcd accept writes again",
		Long: `Recover does what etcd's manual describes for NOSPACE. It compacts old versions of objects,
defragments the members one by one, clears the alarms, and tests a write. No object is lost. Watches
that were far behind start again, as after every compaction.

First it saves a verified snapshot in the state directory, which still has the old versions.
--no-snapshot skips this.

If the database is full of current data, it says so and keeps the alarm. Then raise the quota or
delete objects.`,
		Example: "  slipway etcd alarm recover -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return changeEtcd(cmd, &flags, admin.RecoverSpace(noSnapshot), tellFreed)
		},
	}
	flags.add(cmd)
	addNoSnapshot(cmd, &noSnapshot)
	return cmd
}
