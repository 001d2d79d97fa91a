package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/recovery"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/internal/ui"
)

func newEtcd() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "etcd",
		Short: "Inspect and repair etcd",
		Long: `These commands work on the members of the cluster's etcd, one on each control plane. Use -f to name
the cluster file. On a control plane that was created or joined by hand, no file is needed.

Status and snapshot work without a quorum. Commands that would cost the quorum are refused, with the
reason. For backups, see slipway backup.`,
		Example: `  slipway etcd status                     members, health, disk speed, and whether all hold the same data
  slipway etcd defrag                     free unused space, one member at a time
  slipway etcd defrag --compact           make a full etcd accept writes again
  slipway etcd remove cp-3                remove a member that is gone for good
  slipway etcd recover --gone cp-2,cp-3   rebuild etcd from a survivor after the quorum is lost`,
	}
	cmd.AddCommand(newEtcdStatus(), newEtcdSnapshot(), newEtcdDefrag(), group(newEtcdAlarm()), newEtcdRemove(), newEtcdRecover())
	return cmd
}

// viewEtcd runs look, which only reads from the cluster, under a display of the control planes. tell gets its value.
func viewEtcd[T any](cmd *cobra.Command, flags *clusterFlags, title string, look func(*reach.Reach) (T, error), tell func(*ui.Output, T) error) error {
	o, err := output(cmd)
	if err != nil {
		return err
	}
	c, here, err := flags.which(cmd)
	if err != nil {
		return err
	}
	var seen T
	work := func(via *reach.Reach) (err error) {
		seen, err = look(via)
		return err
	}
	if _, err := followNodes(o, c, c.ControlPlanes(), flags.timeout, "etcd "+title, true, viewHere(here), work); err != nil {
		return err
	}
	return tell(o, seen)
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

func newEtcdStatus() *cobra.Command {
	var flags clusterFlags
	how := admin.StatusOptions{Disks: true, Data: true}
	var noData bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "List the members with ID, role, space and disk speed, and compare their data",
		Long: `Status asks every etcd member, also those that are not in the cluster file, and changes nothing. It
also works without quorum. Then it shows how many members answer, and what to do.

  LOG         entries of the leader that the member has not applied yet
  FREE        share of the database that a defragmentation would free
  QUOTA       share of the size at which etcd accepts no more writes
  FSYNC P99   99 % of the writes to the log were at least this fast since the member
              started; above 10 ms is slow, above 50 ms is too slow
  COMMIT P99  the same for the database; both need SSH to the member, unless it is this machine
  HASH        hash of all data at one revision; equal if the members hold the same data.
              Each member reads its whole database for it; --no-hash skips it

Exit code 0 if all is well, 1 if there is a problem, 5 without quorum.`,
		Example: `  slipway etcd status -f cluster.hcl
  slipway etcd status -f cluster.hcl -o json | jq '.members[] | {name, lag, fsyncP99Seconds}'`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			how.Data = !noData
			look := func(via *reach.Reach) (*status.Etcd, error) { return admin.Status(cmd.Context(), via, how) }
			return viewEtcd(cmd, &flags, "status", look, func(o *ui.Output, s *status.Etcd) error {
				return cmp.Or(o.Etcd(s), healthCode(s.Health))
			})
		},
	}
	flags.add(cmd)
	cmd.Flags().BoolVar(&noData, "no-hash", false, "do not compare the members' data")
	return cmd
}

func newEtcdSnapshot() *cobra.Command {
	var flags clusterFlags
	var how snapshots.Options
	cmd := &cobra.Command{
		Use:   "snapshot [PATH]",
		Short: "Save a snapshot of etcd, even without quorum; with a PATH, as etcdctl does",
		Long: `Snapshot copies etcd's data from a healthy follower, or from the leader if there is none. It writes
an encrypted backup to snapshots/ in the state directory. With PATH, it writes a plain database for
etcdutl, in which only Secrets are encrypted. The file has mode 0600. It is written
completely or not at all.

Snapshot verifies the file with etcd's checksum, and compares the hash of its data with that of the
member. This briefly needs as much disk space again as the file.

Without quorum, it copies the files of the member with the latest data, even if its etcd does not
run, and says so. This briefly needs three times the size of the data on that machine. In a cluster
made by hand, it reads only this machine's files.`,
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
			if err := checkFileOrFolder(snapshotOutput(), how.Path); err != nil {
				return err
			}
			return viewEtcd(cmd, &flags, "snapshot",
				func(via *reach.Reach) (*status.Snapshot, error) { return snapshots.Save(cmd.Context(), via, how) },
				(*ui.Output).EtcdSnapshot)
		},
	}
	flags.add(cmd)
	replaceFile.sets(cmd, &how.Force)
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
declared control plane needs --accept healthy-member. To remove a machine that works, run slipway
reset on it instead.

First it saves a verified snapshot in the state directory. --accept no-snapshot skips this.

In a cluster made by hand, run it on another control plane. It also deletes the dead machine's Node
and its entry among the control planes, so that other machines can join and leave again.`,
		Example: `  slipway etcd remove cp-3 -f cluster.hcl
  slipway etcd remove 8e9e05c52164694d --yes`,
		Args:              asUsed,
		ValidArgsFunction: controlPlaneNames(&flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			how.Member = args[0]
			return changeEtcd(cmd, &flags, admin.Remove(how), func(o *ui.Output, done status.MembershipChange, failed error) error {
				if failed != nil {
					return failed
				}
				return o.EtcdMembership(&done, "removed")
			})
		},
	}
	flags.addChange(cmd)
	noSnapshot.sets(cmd, &how.NoSnapshot)
	healthyMember.sets(cmd, &how.Force)
	return cmd
}

func newEtcdAlarm() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "alarm",
		Short: "List and clear alarms",
		Long: `A member raises the alarm NOSPACE when its database has reached the quota: etcd then accepts no more
writes. It raises CORRUPT when its data differs from that of the others. An alarm stays until it is
cleared. slipway etcd defrag --compact makes room, and clears NOSPACE.`,
	}
	cmd.AddCommand(newEtcdAlarmList(), newEtcdAlarmDisarm())
	return cmd
}

func newEtcdAlarmList() *cobra.Command {
	var flags clusterFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the alarms; exit code 1 if there are any",
		Args:  asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list := func(via *reach.Reach) ([]status.Alarm, error) { return admin.Alarms(cmd.Context(), via) }
			return viewEtcd(cmd, &flags, "alarm list", list, func(o *ui.Output, alarms []status.Alarm) error {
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
CORRUPT is cleared only if every voter was compared and holds the same data, or with --accept
corrupt-data: a voter that is down may be the one that differs.`,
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
	flags.addChange(cmd)
	corruptData.sets(cmd, &force)
	return cmd
}

func newEtcdDefrag() *cobra.Command {
	var flags clusterFlags
	var how admin.DefragmentOptions
	var compact bool
	cmd := &cobra.Command{
		Use:   "defrag",
		Short: "Free unused space in the members' databases, one member at a time",
		Long: `Defrag makes the members rewrite their databases without the unused space. A member does not answer
while it does that, and the API server beside it waits. So defrag changes one member at a time, and
waits until it is healthy and has caught up. The leader is last, after it has handed over the
leadership. Defrag refuses if a voter is not healthy.

First it saves a verified snapshot in the state directory. --accept no-snapshot skips this.

Members with little unused space are skipped: less than 100 MiB, or less than the default threshold.
If you give --threshold, only that share counts.

--compact does what etcd's manual describes for the alarm NOSPACE. It deletes the old versions of
objects, defragments all members, clears the alarms, and tests a write. No object is lost. If the
database is full of current data, the alarm stays: then disarm it, and delete objects.`,
		Example: `  slipway etcd defrag -f cluster.hcl
  slipway etcd defrag -f cluster.hcl --threshold 0.5
  slipway etcd defrag -f cluster.hcl --compact`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if how.Threshold < 0 || how.Threshold > 1 {
				return exit.Errorf(exit.Input, "--threshold %g is not between 0 and 1", how.Threshold)
			}
			if compact {
				return changeEtcd(cmd, &flags, admin.RecoverSpace(how.NoSnapshot), tellFreed)
			}
			if !cmd.Flags().Changed("threshold") {
				how.MinFreeBytes = admin.DefragmentMinFreeMiB << 20
			}
			return changeEtcd(cmd, &flags, admin.Defragment(how), tellFreed)
		},
	}
	flags.addChange(cmd)
	cmd.Flags().Float64Var(&how.Threshold, "threshold", admin.DefragmentThreshold, "skip databases with a smaller unused share, 0 to 1")
	cmd.Flags().BoolVar(&compact, "compact", false, "first delete old versions of objects, and at the end clear the alarm NOSPACE")
	cmd.Flags().BoolVar(&how.All, "all", false, "defragment every member")
	noSnapshot.sets(cmd, &how.NoSnapshot)
	cmd.MarkFlagsMutuallyExclusive("all", "threshold")
	cmd.MarkFlagsMutuallyExclusive("compact", "threshold")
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

func newEtcdRecover() *cobra.Command {
	var flags clusterFlags
	var abandon bool
	var how recovery.Options
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Rebuild etcd from a surviving member after the quorum is lost for good",
		Long: `Use recover if so many control planes are gone for good that etcd has no quorum: two of three, or
three of five. Status and apply then end with exit code 5. If a machine can come back with its disk,
bring it back instead; then you need no recovery.

A member counts as lost if it has no data, if etcd does not start from a copy of its data, or if
its machine is off. Silence does not prove that, so name each machine that does not answer with
--gone, unless its BMC reports that it is off. No flag overrides a sign of life: a refused SSH
login, an open port of etcd or the API server, a BMC that reports power, or a ready endpoint.

--accept data-loss=NODE gives up the data of a machine that answers. If data is missing because a
disk is not mounted, mount the disk; give it up only if the disk is lost.

Recover uses the surviving member with the latest data, or the one that you name with --survivor. It
shows the age of that data and what it will do, and asks. Then it saves a snapshot of that data,
stops etcd and the API server on the control planes that answer, moves their etcd data aside, and
makes the survivor the only member. Nothing is deleted. Writes that had not reached the survivor are
lost, usually less than the last second.

Make sure that the lost control planes are off. If they come back with their disks, the cluster
tells them to stop. While they cannot hear that, they may form a second cluster.

Recover refuses if there is a quorum or if one is still possible. If it is interrupted, run it
again; until it is finished, apply refuses. If the lost machines come back with their disks before
that, recover does not continue, because they may be the cluster again. Then cancel it with
--abandon, and run slipway apply to join the survivor again.

When the survivor serves, recover applies the cluster file without your manifests and charts: the
other control planes join, and the cluster is tested. So first delete the dead machines from the
file. While it declares one, recover ends with one control plane, and you run slipway apply later.

On a control plane of a cluster made by hand, no file is needed, and that machine is the survivor.`,
		Example: `  slipway etcd recover -f cluster.hcl --gone cp-2,cp-3
  slipway etcd recover --gone cp-2,cp-3`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := flags.runnerOfEither(cmd)
			if err != nil {
				return err
			}
			if abandon && len(how.DataLost) > 0 {
				return exit.New(exit.Input, "--abandon gives up no data", "leave `--accept data-loss` out")
			}
			if abandon {
				r.options.BreakLock = false
				if _, err := operate(r, recovery.Abandon(), nil); err != nil {
					return err
				}
				r.out.Note("The recovery is called off. `slipway status` shows what is left to repair.")
				return nil
			}
			r.showsAlways = !r.out.Quiet
			p, err := operate(r, recovery.Recover(how), func(p *recovery.Plan) error {
				if p.Value == nil {
					r.out.Note("etcd is recovered already. The apply that follows is left.")
				} else if err := sayRecovery(cmd.ErrOrStderr(), p.Value); err != nil {
					return err
				}
				return r.out.Steps(p.Steps)
			})
			if err != nil || p.Value == nil {
				return err
			}
			r.out.Note("%s", describeRecovered(p.Value, r.cluster, r.options.LocalNode))
			return nil
		},
	}
	flags.addChange(cmd)
	breakLock.sets(cmd, &flags.breakLock)
	cmd.Flags().BoolVar(&abandon, "abandon", false, "cancel an interrupted recovery because the lost machines have come back")
	flags.goneFlag(cmd, &how.Gone, "control planes that are dead for good, as `names` with commas", controlPlanes)
	dataLoss.collects(cmd, &how.DataLost)
	cmd.Flags().StringVar(&how.From, "survivor", "", "the control plane to recover from (default: the one with the latest data)")
	flags.completeNames(cmd, "survivor", controlPlanes)
	cmd.MarkFlagsMutuallyExclusive("abandon", "survivor")
	cmd.MarkFlagsMutuallyExclusive("abandon", "gone")
	return cmd
}

// describeRecovered says what the cluster is after a recovery, and how it gets its other control planes back.
func describeRecovered(p *statedir.Recovery, c *config.Cluster, here string) string {
	alone := "The cluster serves again, with " + p.Survivor + " as its only control plane. "
	if here == "" {
		dead := recovery.Blockers(p, c)
		if len(dead) == 0 {
			return "The cluster serves again from the data of " + p.Survivor + ", and is as the file declares."
		}
		return alone + "It is not tested yet, because the file still declares machines that do not answer. Install them anew, " +
			"and run `slipway apply`. Or " + remedy.Deletions(dead...) + " from the cluster file, add spare machines if you have some, " +
			"and run `slipway apply --gone " + strings.Join(dead, ",") + "`."
	}
	var b strings.Builder
	b.WriteString(alone)
	b.WriteString("The others are no members any more; let the cluster forget their nodes, too:\n")
	for _, o := range p.Others {
		fmt.Fprintf(&b, "  `slipway etcd remove %s`\n", o.Name)
	}
	b.WriteString("A machine that is to be a control plane is clean, or made so by `slipway reset`, and joins with what `slipway token create --print-join-command --control-plane` prints here.")
	return b.String()
}

// sayRecovery shows what would be done.
func sayRecovery(w io.Writer, p *statedir.Recovery) error {
	var b strings.Builder
	if p.Resumed {
		fmt.Fprintf(&b, "A recovery was begun at %s and cut off; it is gone on with.\n", p.Begun.Format("2006-01-02 15:04:05 MST"))
	}
	fmt.Fprintf(&b, "%s becomes the only member of etcd, with all that it has, up to revision %d.\n", p.Survivor, p.Revision)
	if p.Written.IsZero() {
		b.WriteString("When that was last written to, nothing in it tells.\n")
	} else {
		fmt.Fprintf(&b, "It was last written to at %s, %s ago: what was written after that is lost.\n", p.Written.Format("2006-01-02 15:04:05 MST"), time.Since(p.Written).Round(time.Second))
	}
	if ahead := p.Reached - p.Revision; ahead > 0 {
		fmt.Fprintf(&b, "Data that another member has reaches %d revisions further.\n", ahead)
	}
	for _, other := range p.Others {
		fmt.Fprintf(&b, "  %s (%s): %s\n", other.Name, other.Address, other.Is)
	}
	for _, other := range p.Others {
		if other.Silent {
			fmt.Fprintf(&b, "%s must be off. If it comes back with its disk, the cluster stops it.\n", other.Name)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
