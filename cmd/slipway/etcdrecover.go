package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/etcd/recovery"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

func newEtcdRecover() *cobra.Command {
	var flags clusterFlags
	var yes, abandon bool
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
			o, err := output(cmd)
			if err != nil {
				return err
			}
			c, here, err := flags.which(cmd)
			if err != nil {
				return err
			}
			open := fleet.Options{LocalNode: here, BreakLock: flags.breakLock && !abandon}
			follow := func(query bool, work func(*fleet.Fleet) error) (live.Feed, error) {
				return followOn(o, c, flags.timeout, "etcd recover", query, open, work)
			}
			if abandon {
				return abandonRecovery(cmd, o, follow, yes)
			}
			if !yes {
				if how, err = askRecovery(cmd, o, follow, how); err != nil {
					return err
				}
			}
			var p *journal.Recovery
			feed, err := follow(false, func(r *fleet.Fleet) (err error) {
				if p, err = recovery.Plan(cmd.Context(), r, how); err != nil { // a question may have been open for long
					return err
				}
				if yes && !o.Quiet {
					resume := fleet.PauseDisplay(r.Sink)
					err = sayRecovery(cmd.ErrOrStderr(), p)
					if resume(); err != nil {
						return err
					}
				}
				return recovery.Recover(cmd.Context(), r, p)
			})
			if err != nil {
				return err
			}
			o.Times(feed.Times())
			o.Note("The cluster serves again, with %s as its only control plane. %s", p.Survivor, growBack(p, c, here))
			return nil
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &yes)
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

// askRecovery plans a recovery, shows it, and asks. It returns the options for the recovery that the user has agreed to.
// Each plan waits for the dead machines, so a run without a question does not call it.
func askRecovery(
	cmd *cobra.Command, o *ui.Output, follow func(bool, func(*fleet.Fleet) error) (live.Feed, error), how recovery.Options,
) (recovery.Options, error) {
	var p *journal.Recovery
	var steps []plan.Step
	_, err := follow(true, func(r *fleet.Fleet) (err error) {
		if p, err = recovery.Plan(cmd.Context(), r, how); err != nil {
			return err
		}
		steps = recovery.Steps(r, p)
		step.Estimate(r.Dir, steps)
		return nil
	})
	if err != nil {
		return how, err
	}
	how.From = p.Survivor
	if err := sayRecovery(cmd.ErrOrStderr(), p); err != nil {
		return how, err
	}
	if err := o.Steps(steps); err != nil {
		return how, err
	}
	return how, agreed(cmd, p.Survivor, "Type the name of the survivor, %s, to go on: ", p.Survivor)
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

// abandonRecovery calls off what is unfinished.
func abandonRecovery(cmd *cobra.Command, o *ui.Output, follow func(bool, func(*fleet.Fleet) error) (live.Feed, error), yes bool) error {
	if !yes {
		var p *journal.Recovery
		_, err := follow(true, func(r *fleet.Fleet) (err error) {
			p, err = recovery.PlanAbandon(cmd.Context(), r)
			return err
		})
		if err != nil {
			return err
		}
		what := "gets its manifests back, and its etcd starts as the member that it was"
		switch {
		case p.Replaced:
			what = "stays as it is, since another operator has taken the cluster over"
		case p.Forced:
			what = "is stopped, and its data moved aside: what was written to it alone is lost"
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "The recovery that was begun at %s is called off: %s %s.\n", p.Begun.Format("2006-01-02 15:04:05 MST"), p.Survivor, what)
		if err := agreed(cmd, p.Survivor, "Type its name, %s, to go on: ", p.Survivor); err != nil {
			return err
		}
	}
	_, err := follow(false, func(r *fleet.Fleet) error {
		p, err := recovery.PlanAbandon(cmd.Context(), r)
		if err != nil {
			return err
		}
		return recovery.Abandon(cmd.Context(), r, p)
	})
	if err != nil {
		return err
	}
	o.Note("The recovery is called off. slipway status shows what it has left to mend.")
	return nil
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
