package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/maintain"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

func newMaintain() *cobra.Command {
	var flags clusterFlags
	var options maintain.Options
	var yes bool
	cmd := &cobra.Command{
		Use:   "maintain [NODE…]",
		Short: "Patch and reboot machines without an outage",
		Long: `Maintain takes the named machines, or all, through these steps: drain, run your command, reboot,
wait until the node is healthy, uncordon, and wait for your workloads. Control planes go one at a
time, and only while etcd keeps its quorum. Workers follow in the batches of the upgrade block.

The command runs as root in /bin/sh, without a terminal, and goes on if the connection breaks. Its
output is saved in the state directory. Without a command, maintain only reboots.

It shows the plan and asks. It stops at the first failure, and that machine stays out of service.
After a failure or an interruption, anybody can run the same command again: machines that are done
are left out. If it is not known how your command has ended on a machine, maintain asks before it
repeats it. --yes does not answer that question.`,
		Example: `  slipway maintain --run 'apt-get update && apt-get -y upgrade' -f cluster.hcl
  slipway maintain w-1 w-2 --reboot always -f cluster.hcl`,
		Args: asUsed, ValidArgsFunction: declaredNames(&flags),
		RunE: func(cmd *cobra.Command, names []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("run") && options.Command == "" { // as with a variable that is not set
				return fleet.FlagErrorf("run", "the command is empty; leave the flag out to reboot only")
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			for options.Nodes = names; ; {
				err := runMaintain(cmd, o, &flags, c, &options, yes)
				unknown, is := errors.AsType[*maintain.UnknownError](err)
				if !is || !canAsk(cmd, o) || !askOutcome(cmd, unknown, &options) {
					return err
				}
			}
		},
	}
	flags.add(cmd)
	yesFlag(cmd, &yes)
	set := cmd.Flags()
	set.StringVar(&options.Command, "run", "", "shell command to run on each machine")
	set.StringVar((*string)(&options.Reboot), "reboot", string(maintain.IfRequired),
		"when to reboot: if-required, always or never")
	set.BoolVar(&options.Again, "again", false, "also do the machines that an unfinished run of this command has done")
	set.StringSliceVar(&options.Repeat, "repeat", nil,
		"node that runs the command again although its outcome is unknown")
	set.StringSliceVar(&options.AssumeDone, "assume-done", nil,
		"node on which the command counts as done although it has failed, or its outcome is unknown")
	for _, name := range []string{"repeat", "assume-done"} {
		flags.completeNames(cmd, name, func(c *config.Cluster) []string { return nodeNames(c.Nodes) })
	}
	flags.completeNames(cmd, "reboot", func(*config.Cluster) []string {
		return []string{string(maintain.IfRequired), string(maintain.Always), string(maintain.Never)}
	})
	return cmd
}

// runMaintain shows the plan, asks unless yes is set, runs the plan, and prints what was done to each machine. It
// clears the options that hold for only one run.
func runMaintain(
	cmd *cobra.Command, o *ui.Output, flags *clusterFlags, c *config.Cluster, options *maintain.Options, yes bool,
) error {
	var m *maintain.Maintenance
	makePlan := func(f *fleet.Fleet) (_ *maintain.Plan, err error) {
		if m, err = maintain.PlanMaintain(cmd.Context(), f, *options); err != nil {
			return nil, err
		}
		return &m.Plan, nil
	}
	shown, err := showPlan(o, flags, c, "maintain", makePlan)
	if err != nil {
		return err
	}
	if len(shown.Steps) == 0 {
		o.Note("Nothing to do.")
		return o.Value([]maintain.Result{}, func(io.Writer) error { return nil })
	}
	if !yes {
		if err := confirm(cmd, o, c.Name, "Maintain these machines?"); err != nil {
			return err
		}
	}
	err = runPlan(cmd, o, flags, c, "maintain", makePlan, shown, yes)
	options.Again, options.Repeat, options.AssumeDone = false, nil, nil
	if m == nil {
		return err
	}
	var rows [][]string
	for _, r := range m.Results {
		rebooted := map[bool]string{true: "yes", false: "no"}[r.Rebooted]
		if r.Reason != "" {
			rebooted += ": " + r.Reason
		}
		rows = append(rows, []string{r.Node, map[bool]string{true: "yes", false: "no"}[r.Done], rebooted, r.Output})
	}
	return errors.Join(err, o.Table(m.Results, []string{"node", "done", "rebooted", "output"}, rows))
}

// askOutcome asks what to do about a command whose outcome is unknown, and notes the answer in options. It returns
// false if the operator gives none.
func askOutcome(cmd *cobra.Command, unknown *maintain.UnknownError, options *maintain.Options) bool {
	answer, _ := ask(cmd, bufio.NewReader(cmd.InOrStdin()), fmt.Sprintf( // the caller reports unknown without an answer
		"\n%s: %v.\nType repeat to run it again there, or done to go on without that: ", unknown.Node, unknown))
	switch answer {
	case "repeat":
		options.Repeat = append(options.Repeat, unknown.Node)
	case "done":
		options.AssumeDone = append(options.AssumeDone, unknown.Node)
	default:
		return false
	}
	return true
}

// planner makes the plan of maintain, node out or stop.
type planner func(*fleet.Fleet) (*maintain.Plan, error)

// showPlan makes a plan and prints it. The plan cannot be run any more.
func showPlan(
	o *ui.Output, flags *clusterFlags, c *config.Cluster, title string, makePlan planner,
) (p *maintain.Plan, err error) {
	_, err = followOn(o, c, flags.timeout, title, true, flags.options(), func(f *fleet.Fleet) (err error) {
		p, err = makePlan(f)
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, note := range p.Notes {
		o.Note("%s", note)
	}
	for _, risk := range p.Risks {
		o.Warn("%s.", risk)
	}
	return p, o.Steps(p.Steps)
}

// confirm asks a person for name, and fails if there is no terminal.
func confirm(cmd *cobra.Command, o *ui.Output, name, question string) error {
	if !canAsk(cmd, o) {
		return exit.New(exit.Input, "nothing was changed: without a terminal, this needs --yes", "")
	}
	return agreed(cmd, name, "%s Type %s to go on: ", question, name)
}

// runPlan makes the plan again and runs it. Unless yes is set, it must have the steps that were shown, and no more
// risks.
func runPlan(
	cmd *cobra.Command, o *ui.Output, flags *clusterFlags, c *config.Cluster, title string, makePlan planner,
	shown *maintain.Plan, yes bool,
) error {
	_, err := followOn(o, c, flags.timeout, title, true, flags.options(), func(f *fleet.Fleet) error {
		p, err := makePlan(f)
		if err != nil {
			return err
		}
		sameSteps := slices.EqualFunc(p.Steps, shown.Steps, func(a, b plan.Step) bool {
			return a.Does == b.Does && slices.Equal(a.Nodes, b.Nodes)
		})
		moreRisks := len(p.Risks) > len(shown.Risks) // their texts may quote errors, which vary
		if !yes && (!sameSteps || moreRisks) {
			return changedSinceShown()
		}
		return p.Run(cmd.Context())
	})
	return err
}
