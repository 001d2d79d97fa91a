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
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

// removedAndGone describes --gone for plan and apply.
const removedAndGone = "removed `nodes` that are dead for good: stop trying to clean their machines"

func newPlan() *cobra.Command {
	flags := clusterFlags{installsSecrets: true}
	var out string
	var full, takeOver bool
	var forget, dataLost, allowReuse []string
	cmd := &cobra.Command{
		Use:   "plan",
		Short: "Show what apply would change; --out FILE saves the plan for apply FILE",
		Long: `Plan checks every machine and shows what apply would change there. Exit code 0 means no changes, 2
means changes are pending. Secret values are not shown. Plan changes nothing on a machine, except
that it leaves the slipway executable in /var/lib/slipway/bin.

The plan begins with the lines of the file that cause it, what restarts, what clients will notice,
and what needs consent. If the files are older than the last apply, it says what they would undo.
-o markdown prints the plan as a comment for a pull request.

For a new minor version, plan starts its programs on this computer with the cluster's settings, and
says whether the upgrade can be rolled back.`,
		Example: `  slipway plan -f cluster.hcl
  slipway plan -f cluster.hcl --out friday.plan && slipway apply friday.plan
  slipway plan -o markdown >comment.md`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about kinds that the API cannot tell
			if out != "" {
				if err := planOutput().Check(out); err != nil {
					return err
				}
			}
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			options := apply.Options{
				Forget: forget, TakeOver: takeOver, DataLost: dataLost, AllowReuse: allowReuse, Manifests: true, SkipUnreachable: true,
				CopyBackup: true, Checkout: r.checkout(),
			}
			return showPlan(r, options, full, func(p *apply.Plan) error {
				if out == "" {
					return nil
				}
				s, err := newStoredPlan(&flags, r.cluster, options, p)
				if err != nil {
					return err
				}
				return writePlan(out, s)
			})
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&out, "out", "", "also save the plan to a file, for apply FILE")
	takeOverFlag(cmd, &takeOver)
	flags.addKeysInMemory(cmd)
	reuse.collects(cmd, &allowReuse)
	dataLoss.collects(cmd, &dataLost)
	failedRehearsal.sets(cmd, &flags.failedRehearsal)
	flags.goneFlag(cmd, &forget, removedAndGone, formerNodes)
	cmd.Flags().BoolVar(&full, "full", false, "show every change, derived value and step")
	return cmd
}

// showPlan prints the plan of an apply or a rollback, and returns its exit code. save gets the plan first, unless it is nil.
func showPlan(r runner, options apply.Options, full bool, save func(*apply.Plan) error) error {
	options.DryRun = true
	p, err := prepareOnly(r, apply.Operation(options))
	if err == nil && save != nil {
		err = save(p)
	}
	if err != nil {
		return err
	}
	if err := cmp.Or(r.out.Plan(p.Changes, full), p.Incomplete()); err != nil || p.Changes.Empty() {
		return err
	}
	return quietExit(exit.Changes)
}

// takeOverFlag is what it takes to make a cluster Slipway's that others made: nobody does so by a mistyped address.
func takeOverFlag(cmd *cobra.Command, into *bool) {
	cmd.Flags().BoolVar(into, "take-over", false, "take over a cluster made by kubeadm, with all its data")
}

// storedPlan is a plan with what is needed to make it again and compare.
type storedPlan struct {
	Files []string `json:"files"`
	savedVariables
	VarFiles    []string   `json:"varFiles,omitempty"`
	TakeOver    bool       `json:"takeOver,omitempty"`
	Gone        []string   `json:"gone,omitempty"`
	DataLost    []string   `json:"dataLost,omitempty"`
	AllowReuse  []string   `json:"allowReuse,omitempty"`
	Unrehearsed bool       `json:"failedRehearsal,omitempty"`
	Leaves      []byte     `json:"certificates,omitempty"` // encrypted with the cluster's keys
	Plan        *plan.Plan `json:"plan"`
}

// newStoredPlan returns p, which was made for the cluster c with these flags and options, as it is saved.
func newStoredPlan(flags *clusterFlags, c *config.Cluster, o apply.Options, p *apply.Plan) (s storedPlan, err error) {
	s = storedPlan{
		Files: flags.paths(), VarFiles: flags.varFiles, TakeOver: o.TakeOver, Gone: o.Forget, DataLost: o.DataLost, AllowReuse: o.AllowReuse,
		Unrehearsed: flags.failedRehearsal,
	}
	if s.savedVariables, err = flags.saveVariables(c); err != nil {
		return s, err
	}
	if s.Leaves, err = p.SealLeaves(); err != nil {
		return s, err
	}
	s.Plan, err = p.ChangesToSave()
	return s, err
}

// checkFlags refuses files on the command line that are not those of the plan, which would win.
func (s storedPlan) checkFlags(cmd *cobra.Command, flags *clusterFlags) error {
	for name, same := range map[string]bool{
		"file": slices.Equal(flags.files, s.Files), "var-file": slices.Equal(flags.varFiles, s.VarFiles),
	} {
		if !same && given(cmd.Flags().Lookup(name)) {
			return exit.New(exit.Input, "the plan was saved with other values of --"+name, "leave the flag out, or plan again")
		}
	}
	return nil
}

func writePlan(path string, s storedPlan) error {
	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return planOutput().Write(path, append(text, '\n'), 0o600)
}

func readPlan(path string) (storedPlan, error) {
	var s storedPlan
	text, err := os.ReadFile(path)
	if err != nil {
		return s, exit.Wrap(usageError(err, "apply takes a plan that `slipway plan --out FILE` has saved, and covers all nodes; the cluster's file is given with -f")).WithCode(exit.Input)
	}
	var outer struct{ Plan json.RawMessage }
	if json.Unmarshal(text, &outer) == nil {
		if err := format.Check(outer.Plan, "format", plan.FormatVersion); err != nil {
			return s, exit.Errorf(exit.Input, "%s %w: plan again", path, err)
		}
	}
	if err := json.Unmarshal(text, &s); err != nil || s.Plan == nil {
		return s, exit.Errorf(exit.Input, "%s is not a plan that `slipway plan --out FILE` wrote", path)
	}
	return s, nil
}

func newApply() *cobra.Command {
	flags := clusterFlags{installsSecrets: true}
	var forget, dataLost, allowReuse []string
	var overrule string
	var takeOver, full, withoutBackup bool
	cmd := &cobra.Command{
		Use:   "apply [PLAN]",
		Short: "Create, change, grow, shrink or upgrade the cluster, so that it matches the file",
		Long: `Apply sends each machine what it lacks, changes it, and waits until every node is Ready and
Slipway's pods in kube-system run. A second apply changes nothing. You can interrupt it at any
moment; run it again to finish.

Where it is safe, apply skips a machine that does not answer, finishes the others, and ends with
exit code 8. At least half of the machines of each role must answer. A change of the network needs
all machines, and one of the version all but dead workers.

To remove a node, delete it from the file. Apply drains it, deletes its Node and cleans its machine.
If the machine is dead, its pods are recreated elsewhere. The first apply that reaches the machine
again cleans it; --gone gives it up.

At the end it applies the manifests that the cluster file names, waits for the workloads in them,
and deletes objects that are no longer there. If one fails, the cluster itself is up to date all the
same.

Before a node leaves, a running control plane gets another version or other flags, or an object, an
add-on or an image of yours is deleted, apply shows the plan and asks for the cluster's name. It also
asks before a drain deletes data in emptyDir volumes or ends a workload's last replica. Without
a terminal, such an apply needs --yes or a saved PLAN. A control plane makes a backup before
namespaces, claims or CRDs are deleted. An apply that changes something copies the newest backup to
the state directory, except with --keys-in-memory.

Control planes are added and removed one at a time: dead ones leave first, then new ones join, then
live ones leave. Plan shows the order and how many may fail at each step. If etcd has lost its
quorum for good, apply changes nothing and ends with exit code 5: see slipway etcd recover.

--take-over turns a cluster made by kubeadm into a Slipway cluster, with all its data. It needs the
file that slipway export writes. Without --take-over, such machines are refused. With it, apply
restarts the control planes without asking.

The cluster records every apply, with its commit. If the checkout lacks that commit, or the file
would undo an apply that it does not know of, apply asks for the serial number of the record. Without
a terminal this needs --accept revert=SERIAL; --yes is not enough. A saved PLAN is enough, unless
the commit is lacking.

With a PLAN, saved by slipway plan --out, apply makes exactly those changes. It refuses if the file
or a machine has changed since, or if somebody has applied since.`,
		Example: "  slipway apply -f cluster.hcl",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about kinds that the API cannot tell
			options := apply.Options{
				Forget: forget, TakeOver: takeOver, DataLost: dataLost, AllowReuse: allowReuse, Overrule: overrule,
				Manifests: true, SkipUnreachable: true, CopyBackup: true, NoBackup: withoutBackup,
			}
			if len(args) == 1 {
				if flags.replacesOriginal {
					return exit.New(exit.Input, "a saved plan does not show what `--accept replace-original` changes",
						"name the cluster file and its variables instead: `slipway apply --accept replace-original -f FILE`")
				}
				s, err := readPlan(args[0])
				if err != nil {
					return err
				}
				if err := s.checkFlags(cmd, &flags); err != nil {
					return err
				}
				if flags.vars, err = s.restore(flags.vars); err != nil {
					return err
				}
				flags.files, flags.varFiles, options.Saved = s.Files, s.VarFiles, s.Plan
				options.TakeOver, options.DataLost = takeOver || s.TakeOver, append(dataLost, s.DataLost...)
				options.Forget, options.AllowReuse = append(forget, s.Gone...), append(allowReuse, s.AllowReuse...)
				options.Leaves, flags.failedRehearsal = s.Leaves, flags.failedRehearsal || s.Unrehearsed
			}
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			options.Checkout = r.checkout()
			var shown previews
			if flags.replacesOriginal {
				quiet := r
				quiet.query = true
				if _, err := operate(quiet, apply.ReplaceOriginal(), nil); shown.next(err) != nil {
					return err
				}
			}
			if r.dryRun {
				return shown.end(showPlan(r, options, full, nil))
			}
			p, err := applyOverruling(r, options, full)
			if missing, is := errors.AsType[*operation.ConsentError](err); is {
				return exit.Wrap(err).WithRemedy(missing.Remedy() + ". To agree to exactly this plan, save it with `slipway plan --out FILE`, and run `slipway apply FILE`")
			}
			if err != nil {
				return err
			}
			if err := p.Incomplete(); err != nil {
				return err
			}
			switch {
			case p.Changes.Empty():
				r.out.Note("No changes: the cluster is as declared.")
			case p.Changes.Creates:
				r.out.Note("%s To use it: `slipway kubectl get nodes`", p.Changes.Outcome())
			default:
				r.out.Note("%s", p.Changes.Outcome())
			}
			return nil
		},
	}
	flags.addChange(cmd)
	takeOverFlag(cmd, &takeOver)
	reuse.collects(cmd, &allowReuse)
	dataLoss.collects(cmd, &dataLost)
	failedRehearsal.sets(cmd, &flags.failedRehearsal)
	breakLock.sets(cmd, &flags.breakLock)
	replaceOriginal.sets(cmd, &flags.replacesOriginal)
	noBackup.sets(cmd, &withoutBackup)
	revert.stores(cmd, &overrule)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&full, "full", false, "show every change of the plan before asking")
	flags.goneFlag(cmd, &forget, removedAndGone, formerNodes)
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

// askOverrule shows p, and asks for consent to its Reverts. It returns the value for apply.Options.Overrule.
func askOverrule(cmd *cobra.Command, o *ui.Output, p *plan.Plan, full bool) (string, error) {
	if err := o.Plan(p, full); err != nil {
		return "", err
	}
	serial := strconv.FormatInt(p.Serial, 10)
	question := fmt.Sprintf("\n%s.\nTo undo that work, type the serial number, %s: ", strings.Join(p.Reverts, ".\n"), serial)
	answer, err := ask(cmd, bufio.NewReader(cmd.InOrStdin()), o.Wrap(question))
	if err != nil && !errors.Is(err, io.EOF) {
		return "", err
	}
	if answer != serial {
		return "", &apply.RevertError{Plan: p}
	}
	return serial, nil
}

func newRollback() *cobra.Command {
	flags := clusterFlags{installsSecrets: true}
	var full bool
	var bundle, overrule string
	var allowReuse []string
	cmd := &cobra.Command{
		Use:   "rollback",
		Short: "Undo the last change of the Kubernetes version",
		Long: `Rollback returns every changed node to the old Kubernetes version: workers first, drained in
batches, then the control planes one at a time. It works during an upgrade and after it, as long as
the old API servers can read everything that is stored. If they cannot, it names the resources, and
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
			options := apply.Options{Rollback: true, AllowReuse: allowReuse, Overrule: overrule, SkipUnreachable: true}
			if r.dryRun {
				return showPlan(r, options, full, nil)
			}
			r.alwaysAsks = true
			p, err := applyOverruling(r, options, full)
			if err != nil {
				return err
			}
			r.out.Note("The cluster is back from Kubernetes %s to %s. Write `kubernetes = %[2]q` into %s, or the next apply upgrades again.",
				p.Changes.From, p.Changes.Kubernetes, r.cluster.File)
			return p.Incomplete()
		},
	}
	flags.addChange(cmd)
	reuse.collects(cmd, &allowReuse)
	breakLock.sets(cmd, &flags.breakLock)
	revert.stores(cmd, &overrule)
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

Two things cannot be recreated, so they are moved aside and not deleted: etcd's data on each
machine, and the state directory. Destroy prints where they are. Backups stay in their directory.
--purge deletes etcd's data, and the backups in /var/backups/slipway that have no recipient of yours.
The data of volumes stays in any case.

Destroy first asks every machine which cluster and node it is. If one is not what the file says,
nothing is changed, also with --yes. To clean a machine of another cluster, or of one that nobody
knows any more, run slipway reset on it, or give --accept other-cluster=ID.

All machines must answer, or nothing is changed. --accept skip-machines skips those that do not, names
them, and ends with exit code 8. Run destroy again when they answer. Until then, keep them off the
network: they still have their certificates, and start their old programs again.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := flags.runnerOfFile(cmd)
			if err != nil {
				return err
			}
			p, err := operate(r, apply.Destroy(how), nil)
			if p != nil && p.Value != "" {
				r.out.Note("The cluster is gone. Its state directory was moved to %s. A restore of its data finds the keys there.", p.Value)
			}
			return err
		},
	}
	flags.addChange(cmd)
	breakLock.sets(cmd, &flags.breakLock)
	flags.addKeysInMemory(cmd)
	cmd.Flags().BoolVar(&how.Purge, "purge", false, "delete etcd's data, its snapshots, and the default backups")
	skipMachines.sets(cmd, &how.SkipUnreachable)
	otherCluster.stores(cmd, &how.Owner)
	return cmd
}
