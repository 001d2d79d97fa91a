package main

import (
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/upgrade"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui"
)

func newUpgrade() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Upgrade machine by machine",
		Long: `Upgrade is for clusters that were made with slipway init and join. Copy the new slipway and the
bundle of the new version to every machine. Then run, in this order:

  1. on any control plane           slipway upgrade plan           shows the possible versions
                                    slipway upgrade plan VERSION   shows the steps
                                    slipway upgrade apply VERSION  starts, and upgrades this machine
  2. on each other control plane    slipway upgrade node           one after the other
  3. on each worker                 slipway upgrade node           drains and upgrades it
  4. on any control plane           slipway upgrade finish         upgrades kube-proxy and other pods

Slipway refuses a wrong order. A machine that is not healthy after its upgrade is rolled back. You
can interrupt everything at any moment; run the same command again to continue. Without workers,
step 4 is not needed.

If slipway apply manages the cluster, write the new version into the cluster file and apply it
instead.`,
	}
	cmd.AddCommand(newUpgradePlan(), newUpgradeApply(), newUpgradeNode(), newUpgradeFinish())
	return cmd
}

// byHand are the flags of verbs that change a machine of a cluster that was made by hand, and what the machine is.
type byHand struct {
	bundle  string
	trusted trustFlag
	timeout time.Duration

	failedRehearsal bool
}

func (f *byHand) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.bundle, "bundle", "", "bundle of the new version (default: found beside the program, in ., ./build or ~/.cache/slipway/bundles)")
	f.trusted.add(cmd)
	timeoutFlag(cmd.Flags(), &f.timeout)
}

// place is this machine's own cluster, with the bundle that was named.
func (f *byHand) place(verb string) (c *config.Cluster, here config.Node, err error) {
	if err := needRoot(verb); err != nil {
		return nil, here, err
	}
	klog.SetLogger(klog.Logger{}) // client-go's elections write to stderr otherwise
	if c, here, err = declaration.LoadLocalNode(reach.Local{}); err != nil {
		return nil, here, err
	}
	c.TrustedBundles = f.trusted.plus(c.TrustedBundles)
	if f.bundle != "" {
		if c.Bundle, err = filepath.Abs(f.bundle); err != nil {
			return nil, here, err
		}
	}
	return c, here, nil
}

// controlPlane is place on a control plane.
func (f *byHand) controlPlane(verb string) (c *config.Cluster, here config.Node, err error) {
	c, here, err = f.place(verb)
	if err == nil && here.Role != config.ControlPlane {
		err = exit.Errorf(exit.Input, "this machine is a worker: run slipway %s on %s; on a worker it is `slipway upgrade node`, after the control planes", verb, c.ControlPlanes()[0].Name)
	}
	return c, here, err
}

func newUpgradeApply() *cobra.Command {
	var flags byHand
	cmd := &cobra.Command{
		Use:   "apply VERSION",
		Short: "Start an upgrade, and upgrade this control plane first",
		Long: `Apply checks the whole cluster, saves a verified snapshot of etcd on this machine, and rehearses a
new minor version on it. Then it declares the new version, and upgrades this control plane. If its
load balancer or its etcd must restart, another control plane, if there is one, first takes over
the shared address or etcd's leadership. If this one is not healthy afterwards, it is rolled back
with the declared version (exit code 6), and the cluster runs as before.

Until the upgrade is finished, no machine can join. If it is interrupted, run it again.`,
		Example: "  slipway upgrade apply VERSION --bundle slipway-VERSION-amd64.bundle",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			return flags.run(cmd, flags.controlPlane, upgrade.Apply(strings.TrimPrefix(args[0], "v")))
		},
	}
	flags.add(cmd)
	failedRehearsal.sets(cmd, &flags.failedRehearsal)
	changeFlags(cmd)
	return cmd
}

func newUpgradeNode() *cobra.Command {
	var flags byHand
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Upgrade this machine to the cluster's new version",
		Long: `Node upgrades this machine to the version that slipway upgrade apply has started on the first
control plane.

Control planes are upgraded one at a time. Workers follow when all control planes are done. A worker
cordons and drains itself, respecting PodDisruptionBudgets, is upgraded, and accepts pods again. You
need to run nothing elsewhere. A node that you cordoned yourself stays cordoned. If the drain does
not finish within the cluster's drain_timeout, five minutes by default, it keeps its old version.
It asks first if the drain deletes data in emptyDir volumes, or may end a workload's last replica.

A machine that is not healthy afterwards is rolled back (exit code 6). If it is interrupted, run it
again.`,
		Example: "  slipway upgrade node --bundle slipway-VERSION-amd64.bundle",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return flags.run(cmd, flags.place, upgrade.Node())
		},
	}
	flags.add(cmd)
	changeFlags(cmd)
	return cmd
}

func newUpgradeFinish() *cobra.Command {
	var flags byHand
	cmd := &cobra.Command{
		Use:   "finish",
		Short: "Upgrade kube-proxy and the cluster's other own pods, after all machines",
		Long: `Finish is the last step of an upgrade. Run it on any control plane. It upgrades kube-proxy, DNS, the
pod network and the cluster's other own pods, and deletes the old images on the machines. Until
then, those pods run in their old version, which is safe.`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return flags.run(cmd, flags.controlPlane, upgrade.Finish())
		},
	}
	flags.add(cmd)
	changeFlags(cmd)
	return cmd
}

// run runs op on the machine that find returns, and says what is to be done next.
func (f *byHand) run(
	cmd *cobra.Command, find func(verb string) (*config.Cluster, config.Node, error), op operation.Operation[*upgrade.Plan],
) error {
	o, err := output(cmd)
	if err != nil {
		return err
	}
	c, here, err := find("upgrade " + cmd.Name())
	if err != nil {
		return err
	}
	r := newRunner(cmd, o, c, here.Name, f.timeout)
	r.title, r.options.AcceptsFailedRehearsal = "upgrade", f.failedRehearsal
	if here.Role == config.Worker {
		r.nodes = []config.Node{here}
	}
	p, err := operate(r, op, nil)
	if err != nil {
		return err
	}
	u := p.Value
	for _, line := range nextSteps(here.Name, u) {
		o.Note("%s", line)
	}
	if !u.Finished && len(f.trusted) > 0 {
		o.Note("On the other machines, add: --trusted-bundles=%s", strings.Join(f.trusted, " --trusted-bundles="))
	}
	return nil
}

func nextSteps(here string, u upgrade.Progress) (lines []string) {
	switch {
	case u.Finished && !u.Changed:
		return []string{"No changes: the cluster is at Kubernetes " + u.Version + ", and no change of version is under way. `slipway upgrade plan`, on a control plane, shows what is possible.",
			"This command installs no other bundle of the same version. For that, write a cluster file with `slipway export`, and run `slipway apply`."}
	case u.Finished:
		return []string{"The cluster is at Kubernetes " + u.Version + ", on every machine."}
	case u.Changed:
		lines = append(lines, here+" is at Kubernetes "+u.Version+".")
	default:
		lines = append(lines, "No changes: "+here+" is at Kubernetes "+u.Version+" already.")
	}
	if u.Cordoned {
		lines = append(lines, "It was cordoned before, and still is. On a control plane: `kubectl uncordon "+here+"`")
	}
	if len(u.ControlPlanes) > 0 {
		lines = append(lines, "Next, on "+strings.Join(u.ControlPlanes, ", ")+", one after the other: `slipway upgrade node`")
	}
	if len(u.Workers) > 0 {
		lines = append(lines, "Then, on "+strings.Join(u.Workers, ", ")+": `slipway upgrade node`")
	}
	if len(u.ControlPlanes) == 0 || len(u.Workers) > 0 { // without workers, the last control plane does it
		lines = append(lines, "Last, on any control plane, when all machines are there: `slipway upgrade finish`")
	}
	return lines
}

func newUpgradePlan() *cobra.Command {
	var flags byHand
	var full bool
	cmd := &cobra.Command{
		Use:   "plan [VERSION]",
		Short: "Show the possible versions, or the steps of an upgrade",
		Long: `Without a version, plan shows the versions to which the cluster can be upgraded, and whether their
bundles are found. With a version, it checks the whole cluster as an upgrade would. It shows what
would change on this control plane, file by file, and what to run on which machine afterwards.
During an upgrade, it shows what is left. It changes nothing.

Exit code 0 if there is nothing to upgrade, 2 if there is, 3 if the version is not possible, 4 if a
machine is unfit.`,
		Example: `  slipway upgrade plan
  slipway upgrade plan VERSION --bundle slipway-VERSION-amd64.bundle`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := output(cmd)
			if err != nil {
				return err
			}
			c, here, err := flags.controlPlane("upgrade plan")
			if err != nil {
				return err
			}
			version := ""
			if len(args) > 0 {
				version = strings.TrimPrefix(args[0], "v")
			}
			var possible upgrade.Versions
			var p *plan.Plan
			options := viewHere(here.Name)
			options.Rehearser, options.AcceptsFailedRehearsal = new(verify.Rehearser), flags.failedRehearsal
			_, err = followOn(o, c, flags.timeout, "upgrade plan", true, options, func(via *reach.Reach) (err error) {
				if version == "" {
					if possible, err = upgrade.New(via).ListVersions(cmd.Context()); err != nil || possible.UnderWay == "" {
						return err
					}
				}
				p, err = upgrade.New(via).Describe(cmd.Context(), version)
				return err
			})
			if err != nil {
				return err
			}
			pending := possible.CanUpgrade()
			if p == nil {
				err = showPossible(o, possible)
			} else {
				pending = len(p.Steps) > 0
				err = o.Plan(p, full)
			}
			if err != nil || !pending {
				return err
			}
			return quietExit(exit.Changes)
		},
	}
	flags.add(cmd)
	failedRehearsal.sets(cmd, &flags.failedRehearsal)
	cmd.Flags().BoolVar(&full, "full", false, "show every change and complete diffs")
	return cmd
}

// showPossible answers with the versions that the cluster can go to.
func showPossible(o *ui.Output, u upgrade.Versions) error {
	if len(u.Versions) == 0 {
		return o.Value(u, func(w io.Writer) error {
			_, err := io.WriteString(w, "The cluster runs Kubernetes "+u.From+", the newest that this slipway knows.\n")
			return err
		})
	}
	var rows [][]string
	for _, v := range u.Versions {
		how, found := "`slipway upgrade plan "+v.Version+"`", v.Bundle
		if v.After != "" {
			how = "after " + v.After
		}
		if found == "" {
			found = "not found here: name it with --bundle"
		}
		rows = append(rows, []string{v.Version, found, o.Call.Text(how)})
	}
	if err := o.Text(func(w io.Writer) error {
		_, err := io.WriteString(w, "The cluster runs Kubernetes "+u.From+".\n\n")
		return err
	}); err != nil {
		return err
	}
	return o.Table(u, []string{"VERSION", "BUNDLE", "HOW"}, rows)
}
