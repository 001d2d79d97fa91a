package main

import (
	"errors"
	"strconv"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/exit"
)

func newApply() *cobra.Command {
	var flags clusterFlags
	var forget, dataLost, allowReuse []string
	var overrule string
	var takeOver, full bool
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
			options := apply.Options{
				Forget: forget, TakeOver: takeOver, DataLost: dataLost, AllowReuse: allowReuse, Overrule: overrule,
				Manifests: true, SkipUnreachable: true,
			}
			if len(args) == 1 {
				if flags.replacesOriginal {
					return exit.New(exit.Input, "a saved plan does not show what --replaces-original changes",
						"name the cluster file instead: slipway apply --replaces-original -f FILE")
				}
				s, err := readPlan(args[0])
				if err != nil {
					return err
				}
				flags.file, flags.vars, flags.varFiles, options.Saved = s.File, s.Vars, s.VarFiles, s.Plan
				options.TakeOver, options.DataLost = takeOver || s.TakeOver, append(dataLost, s.DataLost...)
				options.AllowReuse = append(allowReuse, s.AllowReuse...)
				options.Overrule, options.Leaves = strconv.FormatInt(s.Plan.Serial, 10), s.Leaves
			}
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			if flags.replacesOriginal {
				quiet := r
				quiet.query = true
				if _, err := operate(quiet, apply.ReplaceOriginal(), nil); err != nil {
					return err
				}
			}
			r.showsTimes = true
			p, err := applyOverruling(r, options, full)
			if _, is := errors.AsType[*operation.ConsentError](err); is {
				return exit.Wrap(err).WithRemedy("to agree to exactly this plan, save it with slipway plan --out FILE, and run slipway apply FILE")
			}
			if err != nil {
				return err
			}
			if err := p.Incomplete(); err != nil {
				return err
			}
			if p.Changes.Empty() {
				r.out.Note("No changes: the cluster is as declared.")
			} else {
				r.out.Note("The cluster is up. To use it: slipway kubectl -f %s get nodes", flags.file)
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
	yesFlag(cmd, &flags.yes)
	cmd.Flags().StringArrayVar(&forget, "forget", nil, "name of a removed node whose machine does not answer: stop trying to clean it")
	flags.completeNames(cmd, "forget", formerNodes)
	return cmd
}

// applyOverruling runs an apply or a rollback. If that would undo the work of others, it asks a person whether it may.
func applyOverruling(r runner, options apply.Options, full bool) (*apply.Plan, error) {
	for {
		p, err := operate(r, apply.Operation(options), func(p *apply.Plan) error { return r.out.Plan(p.Changes, full) })
		reverting, is := errors.AsType[*apply.RevertError](err)
		if !is || r.yes || !canAsk(r.cmd, r.out) {
			return p, err
		}
		if options.Overrule, err = askOverrule(r.cmd, r.out, reverting.Plan, full); err != nil {
			return nil, err
		}
	}
}

func replacesFlag(cmd *cobra.Command, replaces *bool) {
	cmd.Flags().BoolVar(replaces, "replaces-original", false, "this restored cluster has taken the original's place for good: change and clean the original's machines, announce the addresses of Services, and use BMCs")
}
