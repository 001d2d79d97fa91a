package main

import (
	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "etcd",
		Short: "Inspect and maintain etcd: status, backups, space, members",
		Long: `These commands work on the members of the cluster's etcd, one on each control plane. Use -f to name
the cluster file. On a control plane that was created or joined by hand, no file is needed.

Status, members and snapshot work without a quorum. Commands that would cost the quorum are refused,
with the reason.`,
		Example: `  slipway etcd status -f cluster.hcl            health, disk speed, and whether all members hold the same data
  slipway etcd snapshot -f cluster.hcl          save a verified snapshot
  slipway etcd backup --recipient age1…         save an archive: a snapshot and the encrypted keys
  slipway etcd backups -f cluster.hcl           list the archives
  slipway etcd verify ARCHIVE                   test an archive by restoring it on this machine
  slipway etcd restore ARCHIVE -f cluster.hcl   restore the cluster from an archive; same as slipway restore
  slipway etcd defrag -f cluster.hcl            free unused space, one member at a time
  slipway etcd remove cp-3 -f cluster.hcl       remove a member that is gone for good
  slipway etcd recover -f cluster.hcl           rebuild etcd from a survivor after the quorum is lost for good
  slipway etcd alarm recover -f cluster.hcl     make a full etcd accept writes again`,
	}
	cmd.AddCommand(
		newEtcdStatus(),
		newEtcdMembers(),
		newEtcdSnapshot(),
		newEtcdBackup(),
		newEtcdBackups(),
		newEtcdVerify(),
		newEtcdShow(),
		newEtcdDiff(),
		newRestore(),
		newEtcdDefrag(),
		newEtcdPromote(),
		newEtcdRemove(),
		newEtcdRecover(),
		group(newEtcdAlarm()),
	)
	return cmd
}

// onEtcd runs one verb under a live display: view to look only, and else alone on the cluster.
func onEtcd(cmd *cobra.Command, flags *clusterFlags, title string, view bool, work func(*fleet.Fleet) error) error {
	o, err := output(cmd)
	if err != nil {
		return err
	}
	c, here, err := flags.which(cmd)
	if err != nil {
		return err
	}
	open := fleet.Options{LocalNode: here, ReadOnly: view}
	// The display shows only the control planes: the other nodes have no part in this.
	_, err = followNodes(o, c, c.ControlPlanes(), flags.timeout, "etcd "+title, true, open, work)
	return err
}

// toldEtcd runs one verb and tells what came of it.
func toldEtcd[T any](cmd *cobra.Command, flags *clusterFlags, title string, view bool, work func(*fleet.Fleet) (T, error), tell func(*ui.Output, T) error) error {
	var done T
	err := onEtcd(cmd, flags, title, view, func(r *fleet.Fleet) (err error) {
		done, err = work(r)
		return err
	})
	if err != nil {
		return err
	}
	o, err := output(cmd)
	if err != nil {
		return err
	}
	return tell(o, done)
}

// changeEtcd runs op under a display of the control planes. tell gets its value and its error, unless planning fails.
func changeEtcd[T any](
	cmd *cobra.Command, flags *clusterFlags, op operation.Operation[*operation.Result[T]], tell func(*ui.Output, T, error) error,
) error {
	r, err := flags.runnerOfEither(cmd)
	if err != nil {
		return err
	}
	r.nodes, r.query = r.cluster.ControlPlanes(), true
	p, err := operate(r, op, nil)
	if p == nil {
		return err
	}
	return tell(r.out, p.Value, err)
}
