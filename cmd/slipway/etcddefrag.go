package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcdDefrag() *cobra.Command {
	var flags clusterFlags
	var how admin.DefragmentOptions
	var least int64
	cmd := &cobra.Command{
		Use:   "defrag",
		Short: "Free unused space in the members' databases, one member at a time",
		Long: `Defrag makes the members rewrite their databases without the unused space. A member does not answer
while it does that, and the API server beside it waits. So defrag changes one member at a time, and
waits until it is healthy and has caught up. The leader is last, after it has handed over the
leadership. Defrag refuses if a voter is not healthy.

First it saves a verified snapshot in the state directory. --no-snapshot skips this.

Members with little unused space are skipped. The unused space must be at least --threshold of the
database and at least --least-mib.`,
		Example: `  slipway etcd defrag -f cluster.hcl
  slipway etcd defrag -f cluster.hcl --threshold 0.5
  slipway etcd defrag -f cluster.hcl --all`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if how.Threshold < 0 || how.Threshold > 1 {
				return exit.Errorf(exit.Input, "--threshold %g is not between 0 and 1", how.Threshold)
			}
			if least < 0 {
				return exit.Errorf(exit.Input, "--least-mib %d is less than nothing", least)
			}
			how.MinFreeBytes = least << 20
			return changeEtcd(cmd, &flags, admin.Defragment(how), tellFreed)
		},
	}
	flags.add(cmd)
	cmd.Flags().Float64Var(&how.Threshold, "threshold", admin.DefragmentThreshold, "skip databases with a smaller unused share, 0 to 1")
	cmd.Flags().Int64Var(&least, "least-mib", admin.DefragmentMinFreeMiB, "skip databases with less unused space, in MiB")
	cmd.Flags().BoolVar(&how.All, "all", false, "defragment every member")
	addNoSnapshot(cmd, &how.NoSnapshot)
	cmd.MarkFlagsMutuallyExclusive("all", "threshold")
	cmd.MarkFlagsMutuallyExclusive("all", "least-mib")
	return cmd
}

// tellFreed prints what was freed, also by a run that ended early.
func tellFreed(o *ui.Output, freed admin.Freed, failed error) error {
	if failed != nil && len(freed.Members) == 0 {
		return failed
	}
	if freed.Snapshot != "" {
		o.Note("What etcd held before is in %s.", freed.Snapshot)
	}
	return errors.Join(failed, o.EtcdDefragmented(freed.Members))
}

// addNoSnapshot adds the flag that does without the snapshot that is taken first.
func addNoSnapshot(cmd *cobra.Command, to *bool) {
	cmd.Flags().BoolVar(to, "no-snapshot", false, "do not take a snapshot first")
}
