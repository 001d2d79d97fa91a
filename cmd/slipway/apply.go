package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

func newPlan() *cobra.Command {
	var flags clusterFlags
	var out string
	var full, takeOver bool
	var dataLost, allowReuse []string
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Show what apply would change, per node and file",
		Long: `Plan checks every machine and shows what apply would change there. Exit code 0 means no changes, 2
means changes are pending. Secrets are shown as hashes. Plan changes nothing on a machine, except
that it leaves the slipway executable in /var/lib/slipway/bin. If somebody else has applied since
this state directory last did, plan says who and when, and what the file would undo.`,
		Example: `  slipway plan -f cluster.hcl
  slipway plan -f cluster.hcl --out friday.plan && slipway apply friday.plan`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about kinds that the API cannot tell
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			planned, err := dryRun(r, apply.Operation(apply.Options{
				TakeOver: takeOver, DataLost: dataLost, AllowReuse: allowReuse, Manifests: true, DryRun: true, SkipUnreachable: true,
			}))
			if err != nil {
				return err
			}
			p := planned.Changes
			leaves, err := planned.SealLeaves()
			if err != nil {
				return err
			}
			if out != "" {
				if err := writePlan(out, storedPlan{flags.file, flags.vars, flags.varFiles, takeOver, dataLost, allowReuse, leaves, p}); err != nil {
					return err
				}
			}
			if err := cmp.Or(r.out.Plan(p, full), planned.Incomplete()); err != nil || p.Empty() {
				return err
			}
			return quietExit(exit.Changes)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&out, "out", "", "also save the plan to a file, for apply FILE")
	takeOverFlag(cmd, &takeOver)
	flags.addKeysInMemory(cmd)
	allowReuseFlag(cmd, &allowReuse)
	dataLostFlag(cmd, &dataLost)
	flags.completeNames(cmd, "data-lost", controlPlanes)
	cmd.Flags().BoolVar(&full, "full", false, "show every change, also on fresh machines")
	return cmd
}

// breakLockFlag is what it takes to change a cluster that another operator has left half way.
func breakLockFlag(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVar(into, "break-lock", false, "give up an unfinished restore, recovery or destroy instead of finishing it")
}

// takeOverFlag is what it takes to make a cluster Slipway's that others made: nobody does so by a mistyped address.
func takeOverFlag(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVar(into, "take-over", false, "take over a cluster made by kubeadm, with all its data")
}

// dataLostFlag is how an operator confirms that a disk is lost: it may only be unmounted.
func dataLostFlag(cmd *cobra.Command, into *[]string) {
	cmd.Flags().StringArrayVar(into, "data-lost", nil, "name of a control plane whose etcd data is lost for good: replace its etcd member")
}

// allowReuseFlag is how an operator confirms that nobody else has the key of a worker's certificate.
func allowReuseFlag(cmd *cobra.Command, into *[]string) {
	cmd.Flags().StringArrayVar(into, "allow-reuse", nil,
		"name or address that a new node may get although a worker's certificate for it may still be valid")
}

// storedPlan is a plan with what is needed to make it again and compare.
type storedPlan struct {
	File       string            `json:"file"`
	Vars       map[string]string `json:"vars,omitempty"`
	VarFiles   []string          `json:"varFiles,omitempty"`
	TakeOver   bool              `json:"takeOver,omitempty"`
	DataLost   []string          `json:"dataLost,omitempty"`
	AllowReuse []string          `json:"allowReuse,omitempty"`
	Leaves     []byte            `json:"certificates,omitempty"` // encrypted with the cluster's keys
	Plan       *plan.Plan        `json:"plan"`
}

func writePlan(path string, s storedPlan) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return safefile.WriteSecret(path, append(text, '\n'), 0o600)
}

func readPlan(path string) (storedPlan, error) {
	var s storedPlan
	text, err := os.ReadFile(path)
	if err != nil {
		return s, exit.Wrap(usageError(err, "apply takes a plan that slipway plan --out has saved; the cluster's file is given with -f")).WithCode(exit.Input)
	}
	var outer struct{ Plan json.RawMessage }
	if json.Unmarshal(text, &outer) == nil {
		if err := format.Check(outer.Plan, "format", plan.FormatVersion); err != nil {
			return s, exit.Errorf(exit.Input, "%s %w: plan again", path, err)
		}
	}
	if err := json.Unmarshal(text, &s); err != nil || s.Plan == nil {
		return s, exit.Errorf(exit.Input, "%s is not a plan that slipway plan --out wrote", path)
	}
	return s, nil
}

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

// overruleFlag is the consent to undo other operators' work. It names a serial number, so it is good for one apply only.
func overruleFlag(cmd *cobra.Command, into *string) {
	cmd.Flags().StringVar(into, "overrule", "", "go on although the file undoes what others have applied; the value is the `serial` number that plan shows")
}

// askOverrule shows p, and asks for consent to its Reverts. It returns the value for apply.Options.Overrule.
func askOverrule(cmd *cobra.Command, o *ui.Output, p *plan.Plan, full bool) (string, error) {
	if err := o.Plan(p, full); err != nil {
		return "", err
	}
	serial := strconv.FormatInt(p.Serial, 10)
	question := fmt.Sprintf("\n%s.\nTo undo that work, type the serial number, %s: ", strings.Join(p.Reverts, ".\n"), serial)
	answer, err := ask(cmd, bufio.NewReader(cmd.InOrStdin()), question)
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	if answer != serial {
		return "", &apply.RevertError{Plan: p}
	}
	return serial, nil
}

func newRollback() *cobra.Command {
	var flags clusterFlags
	var full bool
	var bundle, overrule string
	cmd := &cobra.Command{
		Use:   "rollback",
		Short: "Undo the last change of the Kubernetes version",
		Long: `Rollback returns every changed node to the old Kubernetes version: workers first, drained in
batches, then the control planes one at a time. It works during an upgrade and after it, as long as
the old API servers can read everything that is stored. If they cannot, it names the objects, and
the snapshot that was taken before the upgrade.

It shows the plan and asks. You can interrupt it at any moment; run it again to finish. Afterwards,
write the old version into the cluster file, or the next apply upgrades again.

Rollback is only for clusters that slipway apply manages. In a cluster that you upgrade by hand,
finish the upgrade: slipway upgrade plan shows what is left.`,
		Example: "  slipway rollback -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("file") {
				if err := declaration.GuardLocalRollback(); err != nil {
					return err
				}
			}
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			if bundle != "" {
				if r.cluster.Bundle, err = filepath.Abs(bundle); err != nil {
					return err
				}
			}
			r.showsTimes, r.alwaysAsks = true, true
			p, err := applyOverruling(r, apply.Options{Rollback: true, Overrule: overrule, SkipUnreachable: true}, full)
			if err != nil {
				return err
			}
			r.out.Note("The cluster is back from Kubernetes %s to %s. Write kubernetes = %[2]q into %s, or the next apply upgrades again.",
				p.Changes.From, p.Changes.Kubernetes, flags.file)
			return p.Incomplete()
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &flags.yes)
	overruleFlag(cmd, &overrule)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&full, "full", false, "show every change of the plan")
	cmd.Flags().StringVar(&bundle, "bundle", "", "bundle of the old version (default: found beside the bundle that the file names, the file or the program)")
	return cmd
}

func newDestroy() *cobra.Command {
	var flags clusterFlags
	var how apply.DestroyOptions
	cmd := &cobra.Command{
		Use:   "destroy",
		Short: "Remove the cluster from the machines and leave them as they were",
		Long: `Destroy stops everything and removes every file, unit, mount, interface and rule that Slipway made.
It restores the files that it had replaced. Kernel modules stay loaded until the next boot.

Two things cannot be recreated, so they are moved aside and not deleted: etcd's data, to
/var/lib/slipway-removed on its machine, and the state directory. --purge deletes the data on the
machines.

Destroy first asks every machine which cluster and node it is. If one is not what the file says,
nothing is changed, also with --yes. To clean a machine of another cluster, or of one that nobody
knows any more, run slipway reset on it, or name that cluster with --owner.

All machines must answer, or nothing is changed. --skip-unreachable skips those that do not, names
them, and ends with exit code 4. Run destroy again when they answer. Until then, keep them off the
network: they still have their certificates, and start their old programs again.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			r.showsTimes = true
			p, err := operate(r, apply.Destroy(how), nil)
			if p != nil && p.Value != "" {
				r.out.Note("The cluster is gone. Its state directory was moved to %s.", p.Value)
			}
			return err
		},
	}
	flags.add(cmd)
	breakLockFlag(cmd, &flags.breakLock)
	yesFlag(cmd, &flags.yes)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&how.Purge, "purge", false, "delete etcd's data and snapshots on the machines instead of moving them aside")
	cmd.Flags().BoolVar(&how.SkipUnreachable, "skip-unreachable", false, "skip machines that do not answer, and clean the others")
	cmd.Flags().StringVar(&how.Owner, "owner", "", "also clean declared machines that belong to the cluster with this ID or name")
	return cmd
}
