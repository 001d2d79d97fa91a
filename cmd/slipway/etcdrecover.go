package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/recovery"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/config"
)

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

--data-lost gives up the data of a machine that answers. If data is missing because a disk is not
mounted, mount the disk; use --data-lost only if the disk is lost.

Recover uses the surviving member with the latest data, or the one that you name with --from. It
shows the age of that data and what it will do, and asks. Then it saves a snapshot of that data,
stops etcd and the API server on the control planes that answer, moves their etcd data aside, and
makes the survivor the only member. Nothing is deleted. Writes that had not reached the survivor are
lost, usually less than the last second.

Lost control planes must not come back with their disks: wipe them or keep them off. If one reaches
the survivor, it learns that it was removed, and stops. But lost members that reach one another and
not the survivor would form a second cluster.

Recover refuses if there is a quorum or if one is still possible. If it is interrupted, run it
again; until it is finished, apply refuses. If the lost machines come back with their disks before
that, recover does not continue, because they may be the cluster again. Then cancel it with
--abandon, and run slipway apply to join the survivor again.

Afterwards the cluster has one control plane. To add the others that the cluster file declares, run
slipway apply.

On a control plane of a cluster made by hand, no file is needed, and that machine is the survivor.`,
		Example: `  slipway etcd recover -f cluster.hcl --gone cp-2,cp-3
  slipway apply -f cluster.hcl

  slipway etcd recover --gone cp-2,cp-3`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := flags.runnerOfEither(cmd)
			if err != nil {
				return err
			}
			if abandon {
				r.options.BreakLock = false
				if _, err := operate(r, recovery.Abandon(), nil); err != nil {
					return err
				}
				r.out.Note("The recovery is called off. slipway status shows what is left to repair.")
				return nil
			}
			r.showsTimes, r.showsAlways = true, !r.out.Quiet
			p, err := operate(r, recovery.Recover(how), func(p *recovery.Plan) error {
				if err := sayRecovery(cmd.ErrOrStderr(), p.Value); err != nil {
					return err
				}
				return r.out.Steps(p.Steps)
			})
			if err != nil {
				return err
			}
			r.out.Note("The cluster serves again, with %s as its only control plane. %s", p.Value.Survivor,
				growBack(p.Value, r.cluster, r.options.LocalNode))
			return nil
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &flags.yes)
	cmd.Flags().BoolVar(&abandon, "abandon", false, "cancel an interrupted recovery because the lost machines have come back")
	cmd.Flags().StringSliceVar(&how.Gone, "gone", nil, "control planes that are off for good: name,…")
	cmd.Flags().StringSliceVar(&how.DataLost, "data-lost", nil, "control planes that answer, and whose etcd data is lost for good: name,…")
	cmd.Flags().StringVar(&how.From, "from", "", "the control plane to recover from (default: the one with the latest data)")
	flags.completeNames(cmd, "gone", controlPlanes)
	flags.completeNames(cmd, "data-lost", controlPlanes)
	flags.completeNames(cmd, "from", controlPlanes)
	cmd.MarkFlagsMutuallyExclusive("abandon", "from")
	cmd.MarkFlagsMutuallyExclusive("abandon", "gone")
	cmd.MarkFlagsMutuallyExclusive("abandon", "data-lost")
	return cmd
}

// growBack says how the others, or new ones, become control planes again.
func growBack(p *journal.Recovery, c *config.Cluster, here string) string {
	if here == "" {
		return "slipway apply -f " + c.File + " grows it back."
	}
	var b strings.Builder
	b.WriteString("The others are no members any more; let the cluster forget their nodes, too:\n")
	for _, o := range p.Others {
		fmt.Fprintf(&b, "  slipway etcd remove %s\n", o.Name)
	}
	b.WriteString("A machine that is to be a control plane is clean, or made so by slipway reset, and joins with what slipway join-command --control-plane prints here.")
	return b.String()
}

// sayRecovery shows what would be done.
func sayRecovery(w io.Writer, p *journal.Recovery) error {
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
			fmt.Fprintf(&b, "%s must never come back with its disk as it is: keep it off, or install it anew.\n", other.Name)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}
