package main

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
	"github.com/slipway/slipway/internal/ui/live"
)

func newApply() *cobra.Command {
	var flags clusterFlags
	var forget, dataLost, allowReuse []string
	var overrule string
	var takeOver, yes, full bool
	cmd := &cobra.Command{
		Use:   "apply [PLAN]",
		Short: "Make the machines match the cluster file",
		Long: `Apply sends each machine what it lacks, changes it, and waits until every node is Ready and every
pod of kube-system runs. A second apply changes nothing. You can interrupt it at any moment; run it
again to finish.

Apply skips a machine that does not answer, finishes the others, and ends with exit code 8. A change
of the version or of the network needs all machines.

To remove a node, delete it from the file. Apply drains it, deletes its Node and cleans its machine.
If the machine is dead, its pods are recreated elsewhere. The first apply that reaches the machine
again cleans it; --forget gives it up.

At the end it applies the manifests that the cluster file names, waits for the workloads in them,
and deletes objects that are no longer there. If one fails, the cluster itself is up to date all the
same.

Before a node leaves, a running control plane gets another version or other flags, or an object, an
add-on or an image of yours is deleted, apply shows the plan and asks for the cluster's name. Without
a terminal, such an apply needs --yes or a saved PLAN.

Control planes are added and removed one at a time: dead ones leave first, then new ones join, then
live ones leave. Plan shows the order and how many may fail at each step. If etcd has lost its
quorum for good, apply changes nothing and ends with exit code 5: see slipway etcd recover.

--take-over turns a cluster made by kubeadm into a Slipway cluster, with all its data. It needs the
file that slipway export writes. Without --take-over, such machines are refused. The flag answers none
of the questions above.

The cluster records every apply. If somebody else has applied since this state directory last did,
and the file would undo that work, apply asks for the serial number of the record. Without a
terminal this needs --overrule or a saved PLAN; --yes is not enough.

With a PLAN, saved by slipway plan --out, apply makes exactly those changes. It refuses if the file
or a machine has changed since, or if somebody has applied since.`,
		Example: "  slipway apply -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about kinds that the API cannot tell
			o, err := output(cmd)
			if err != nil {
				return err
			}
			options := apply.Options{
				Forget: forget, TakeOver: takeOver, DataLost: dataLost, AllowReuse: allowReuse, Overrule: overrule,
				Manifests: true, SkipUnreachable: true,
			}
			approved := consent{yes: yes}
			if len(args) == 1 {
				if flags.replacesOriginal {
					return exit.New(exit.Input, "a saved plan does not show what --replaces-original changes",
						"name the cluster file instead: slipway apply --replaces-original -f FILE")
				}
				s, err := readPlan(args[0])
				if err != nil {
					return err
				}
				flags.file, flags.vars, flags.varFiles, approved.saved = s.File, s.Vars, s.VarFiles, s.Plan
				options.TakeOver, options.DataLost = takeOver || s.TakeOver, append(dataLost, s.DataLost...)
				options.AllowReuse = append(allowReuse, s.AllowReuse...)
				options.Overrule, options.Leaves = strconv.FormatInt(s.Plan.Serial, 10), s.Leaves
			} else if flags.replacesOriginal {
				if err := replaceOriginal(cmd, o, &flags, yes); err != nil {
					return err
				}
			}
			unchanged := false
			var feed live.Feed
			for again := true; again; {
				feed, err = follow(o, &flags, "apply", false, flags.options(), func(r *fleet.Fleet) (err error) {
					a := apply.New(r, options)
					if unchanged, err = applied(cmd.Context(), a, approved); err != nil {
						return err
					}
					return a.Incomplete()
				})
				risky, isRisky := errors.AsType[*riskError](err)
				reverting, isReverting := errors.AsType[*apply.RevertError](err)
				switch {
				case errors.Is(err, record.ErrChanged):
					o.Warn("Another command has changed the cluster since the plan was made. Planning again.")
					err = nil
				case isReverting && !yes && canAsk(cmd, o):
					options.Overrule, err = askOverrule(cmd, o, reverting.Plan, full)
				case isRisky:
					approved.risks, err = risky.risks, risky.agreed(cmd, o, full)
				default:
					again = false
				}
				if err != nil {
					return err
				}
			}
			o.Times(feed.Times())
			if unchanged {
				o.Note("No changes: the cluster is as declared.")
			} else {
				o.Note("The cluster is up. To use it: slipway kubectl -f %s get nodes", flags.file)
			}
			return nil
		},
	}
	flags.add(cmd)
	takeOverFlag(cmd, &takeOver)
	allowReuseFlag(cmd, &allowReuse)
	dataLostFlag(cmd, &dataLost)
	flags.completeNames(cmd, "data-lost", controlPlanes)
	breakLockFlag(cmd, &flags.breakLock)
	replacesFlag(cmd, &flags.replacesOriginal)
	overruleFlag(cmd, &overrule)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&full, "full", false, "show every change of the plan before asking")
	yesFlag(cmd, &yes)
	cmd.Flags().StringArrayVar(&forget, "forget", nil, "name of a removed node whose machine does not answer: stop trying to clean it")
	flags.completeNames(cmd, "forget", formerNodes)
	return cmd
}

// riskError is a plan that an operator must agree to before anything is changed.
type riskError struct {
	plan  *plan.Plan
	risks []string
}

func (e *riskError) Error() string { return strings.Join(e.risks, "; ") }

// agreed shows the plan and its risks, and asks. It asks nobody but a person: what a script is fed with may be meant for others.
func (e *riskError) agreed(cmd *cobra.Command, o *ui.Output, full bool) error {
	if !canAsk(cmd, o) {
		return exit.Errorf(exit.Input, "nothing was changed: %w. Without a terminal, this needs --yes, or a plan that slipway plan --out has saved", e)
	}
	if err := o.Plan(e.plan, full); err != nil {
		return err
	}
	return agreed(cmd, e.plan.Cluster, "\n%s.\nType the cluster's name, %s, to go on: ", strings.Join(e.risks, ".\n"), e.plan.Cluster)
}

// consent is what the operator has agreed to. No flag but --yes is part of it.
type consent struct {
	yes   bool       // every risk
	saved *plan.Plan // exactly this plan, with the risks that it lists; may be nil
	risks []string   // those that the operator has confirmed at the question
}

func (c consent) covers(risks []string) bool {
	return c.yes || allShown(risks, c.risks) || c.saved != nil && allShown(risks, c.saved.Risks)
}

// applied plans and applies, and reports whether there was nothing to do. It changes nothing if the plan differs from a
// saved one, or has risks that approved does not cover. The error for those is a *riskError.
func applied(ctx context.Context, a *apply.Apply, approved consent) (unchanged bool, err error) {
	p, err := a.Plan(ctx)
	if err != nil {
		return false, err
	}
	if approved.saved != nil {
		if err := approved.saved.CheckCurrent(p); err != nil {
			return false, err
		}
	}
	if err := a.GuardReverts(p); err != nil {
		return false, err
	}
	if !approved.covers(p.Risks) {
		return false, &riskError{p, p.Risks}
	}
	return p.Empty(), a.Run(ctx, p)
}

// replaceOriginal gives a restored copy the identity of its original, after a question.
func replaceOriginal(cmd *cobra.Command, o *ui.Output, flags *clusterFlags, yes bool) error {
	var name string
	_, err := follow(o, flags, "apply", true, flags.options(), func(r *fleet.Fleet) error {
		name = r.Cluster.Name
		return apply.ReplaceOriginal(cmd.Context(), r, yes)
	})
	switch {
	case !errors.Is(err, apply.ErrNotAgreed):
		return err
	case !canAsk(cmd, o):
		return exit.Errorf(exit.Input, "nothing was changed: %w. Without a terminal, this needs --yes", err)
	}
	if err := agreed(cmd, name, "With --replaces-original, %v.\nType the cluster's name, %s, to go on: ", err, name); err != nil {
		return err
	}
	return replaceOriginal(cmd, o, flags, true)
}

func replacesFlag(cmd *cobra.Command, replaces *bool) {
	cmd.Flags().BoolVar(replaces, "replaces-original", false, "this restored cluster has taken the original's place for good: change and clean the original's machines, announce the addresses of Services, and use BMCs")
}
