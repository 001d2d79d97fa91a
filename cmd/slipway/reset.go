package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/internal/config"
)

func newReset() *cobra.Command {
	var how join.ResetOptions
	var yes bool
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Remove this machine from its cluster and leave it as it was",
		Long: `Reset removes this machine from its cluster. Run it as root on the machine itself. Its etcd member
and its Node are deleted, and everything that Slipway installed is removed. Pods on this machine
stop, so drain the node first: kubectl drain NAME --ignore-daemonsets.

etcd's data cannot be recreated, so it is moved to /var/lib/slipway-removed; --purge deletes it. If
the cluster does not answer, nothing changes, unless you give --force. If etcd would lose its quorum
without this machine, reset refuses, also with --force. Kernel modules stay loaded until the next
boot.

Resetting the last control plane destroys the cluster.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if err := needRoot("reset"); err != nil {
				return err
			}
			r := newRunner(cmd, o, new(config.Cluster), "", 0)
			r.yes = yes
			if _, err := operate(r, join.Reset(how), nil); err != nil {
				return err
			}
			o.Note("This machine is as it was found.")
			return nil
		},
	}
	flags := cmd.Flags()
	yesFlag(cmd, &yes)
	flags.BoolVar(&how.Purge, "purge", false, "delete etcd's data and this machine's snapshots instead of moving them aside")
	flags.BoolVar(&how.Force, "force", false, "clean the machine even if the cluster does not answer")
	breakLockFlag(cmd, &how.BreakLock)
	return cmd
}
