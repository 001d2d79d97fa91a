package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/ui"
)

func newDrill() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drill",
		Short: "Test a cluster under load",
		Long: `A drill puts a small, steady load on a cluster, upgrades or breaks it, and reports every request
that failed or was slow, with the stage and the node that was being changed.

The load runs in its own namespace, slipway-drill, which is removed at the end. It writes and reads
through the API's endpoint with a new connection for each request. It keeps a watch open, and polls
a Service through kube-proxy on every node. Afterwards every acknowledged write must be there, and
every earlier ConfigMap, Secret and Deployment must be unchanged. In every drill, the Service must
have no outage over one second.

All but upgrade and watch break the cluster and repair it. Use those only on test clusters.

You must allow drills: write drill { allow = ["upgrade"] } into the cluster file, or give
--accept drill=CLUSTER.`,
	}
	cmd.AddCommand(newDrillUpgrade(), newDrillWatch(), newDrillPowerLoss())
	for _, d := range etcdDrills() {
		cmd.AddCommand(newDrillEtcd(d))
	}
	return cmd
}

// drillFlags are those of every drill.
type drillFlags struct {
	clusterFlags
	how      drill.Options
	agree    string
	reports  []string
	readOnly bool    // other commands may use the state directory meanwhile
	rate     float64 // that the drill has unless another is asked for; 0: 20
}

func (f *drillFlags) add(cmd *cobra.Command) {
	f.addChange(cmd)
	f.installsSecrets = !f.readOnly
	flags := cmd.Flags()
	flags.Float64Var(&f.how.Rate, "rate", cmp.Or(f.rate, 20), "API requests per second, half of them writes, 1 to 500")
	flags.Float64Var(&f.how.PollRate, "services-rate", 2, "polls of the Service per second and node, 0.1 to 50")
	drillOnce.stores(cmd, &f.agree)
	flags.StringArrayVar(&f.reports, "report", nil, "also write the report to a file: JSON if its name ends in .json, or else an HTML page; can be repeated")
	_ = cmd.MarkFlagFilename("report", "html", "json") // fails only for a flag that does not exist
}

// check refuses before anything is done what would be found out at the end.
func (f *drillFlags) check() error {
	var wrong []string
	if f.how.Rate < 1 || f.how.Rate > 500 {
		wrong = append(wrong, fmt.Sprintf("--rate %g is not between 1 and 500", f.how.Rate))
	}
	if f.how.PollRate < 0.1 || f.how.PollRate > 50 {
		wrong = append(wrong, fmt.Sprintf("--services-rate %g is not between 0.1 and 50", f.how.PollRate))
	}
	if f.how.Baseline < 0 || f.how.Baseline > time.Hour {
		wrong = append(wrong, fmt.Sprintf("--baseline %s is not between 0s and 1h", f.how.Baseline))
	}
	for _, path := range f.reports {
		if err := reportOutput().Check(path); err != nil {
			return err
		}
	}
	if len(wrong) > 0 {
		return exit.New(exit.Input, strings.Join(wrong, "; "), "")
	}
	return nil
}

// run runs the drill on c and shows the report, also that of a drill that ended early.
func (f *drillFlags) run(cmd *cobra.Command, c *config.Cluster, makeDrill func(drill.Options) operation.Operation[*drill.Plan]) (*report.Report, error) {
	o, err := output(cmd)
	if err != nil {
		return nil, err
	}
	r := f.runner(cmd, o, c, "")
	if err := c.CheckDrillAllowed(cmd.Name(), f.agree); err != nil && !r.dryRun {
		return nil, exit.Wrap(err).WithCode(exit.Input)
	}
	klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about connections whose end is what is looked for
	f.how.Events = new(event.Relay)
	r.query, r.options.Observer, r.options.ReadOnly = true, f.how.Events, f.readOnly
	p, err := operate(r, makeDrill(f.how), nil)
	if p == nil || p.Value == nil {
		return nil, err
	}
	report := p.Value
	err = errors.Join(err, o.Drill(report))
	for _, path := range f.reports {
		if failed := writeReport(path, report); failed != nil {
			err = errors.Join(err, failed)
			continue
		}
		o.Note("The report is in %s.", path)
	}
	if err == nil && !report.Met {
		var missed []string
		for _, g := range report.Missed() {
			missed = append(missed, fmt.Sprintf("%s: %s, and the goal is %s", g.Name, g.Got, g.Want))
		}
		err = exit.New(exit.Goals, "the drill went through, and missed "+strings.Join(missed, "; "), "")
	}
	return report, err
}

// writeReport writes r to a file, atomically: as JSON if the name ends in .json, or else as HTML.
func writeReport(path string, r *report.Report) error {
	write := r.WriteHTML
	if filepath.Ext(path) == ".json" {
		write = func(w io.Writer) error {
			enc := json.NewEncoder(w)
			enc.SetIndent("", " ")
			return enc.Encode(r)
		}
	}
	var text bytes.Buffer
	if err := write(&text); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return reportOutput().Write(path, text.Bytes(), 0)
}

func newDrillUpgrade() *cobra.Command {
	var flags drillFlags
	var to, from string
	var write bool
	cmd := &cobra.Command{
		Use:   "upgrade --kubernetes VERSION",
		Short: "Upgrade the cluster under load, and report what clients noticed",
		Long: `Drill upgrade upgrades Kubernetes as apply does, while load runs through the cluster's endpoint and
through kube-proxy of every node. This is a real upgrade: afterwards the cluster runs the new
version. The cluster file is not changed; write the new version into it before the next plan or
apply, or give --write.

Goals: no outage over one second, fewer than 0.1 % of requests failed, none failed again after one
retry, no acknowledged write lost, no event missed by a watch, no object lost or changed. Exit code
0 if all are met, 7 if the upgrade succeeded and a goal was missed, otherwise as apply.

If it is interrupted, it stops the load, removes its objects, and writes the report. To continue
the upgrade, run it again, or write the new version into the file and apply.`,
		Example: `  slipway drill upgrade -f cluster.hcl --kubernetes VERSION --report upgrade.html
  slipway drill upgrade -f cluster.hcl --kubernetes VERSION --accept drill=prod --write`,
		Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			c, file, err := flags.loadAt(to, from)
			if err != nil {
				return err
			}
			report, err := flags.run(cmd, c, drill.Upgrade)
			if report == nil || report.Failure != "" || file.Kubernetes == to {
				return err
			}
			o, outErr := output(cmd)
			return errors.Join(err, outErr, tellVersion(o, c, file, write))
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "baseline", 5*time.Second, "how long to measure before and after the change")
	cmd.Flags().StringVar(&to, "kubernetes", "", "the version of Kubernetes to upgrade to")
	cmd.Flags().StringVar(&from, "bundle", "", "the bundle of that version (default: beside the one that the file names)")
	failedRehearsal.sets(cmd, &flags.failedRehearsal)
	cmd.Flags().BoolVar(&write, "write", false, "write the new version into the cluster file after the upgrade")
	_ = cmd.MarkFlagRequired("kubernetes") // these fail only for a flag that does not exist
	_ = cmd.MarkFlagFilename("bundle", "bundle")
	_ = cmd.RegisterFlagCompletionFunc("kubernetes", cobra.FixedCompletions(kubeversion.Known().Maintained().Newest(), cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// tellVersion sees to it that the file and the cluster c agree again, or says how.
func tellVersion(o *ui.Output, c, file *config.Cluster, write bool) error {
	line, bundle := c.Places.Kubernetes.Start.Line, ""
	if file.Bundle != "" && file.Bundle != c.Bundle {
		bundle = fmt.Sprintf(" Its bundle is that of %s still: name that of %s, or none, and it is looked for.", file.Kubernetes, c.Kubernetes)
	}
	if write {
		if err := c.WriteVersion(c.Kubernetes); err != nil {
			return fmt.Errorf("the cluster runs %s now, and its file could not be changed: %w", c.Kubernetes, err)
		}
		o.Note("%s line %d says `kubernetes = %q` now.%s", c.File, line, c.Kubernetes, bundle)
		return nil
	}
	o.Note("The cluster runs %s now, and %s line %d still says %s: write `kubernetes = %q` there before the next plan or apply.%s", c.Kubernetes, c.File, line, file.Kubernetes, c.Kubernetes, bundle)
	return nil
}

// loadAt reads the file with another version in the place of the one that it declares, and as it is.
func (f *drillFlags) loadAt(to, from string) (c, file *config.Cluster, err error) {
	if err := kubeversion.Known().Check(to); err != nil {
		return nil, nil, exit.Errorf(exit.Input, "--kubernetes: %w", err)
	}
	if file, err = f.load(); err != nil {
		return nil, nil, err
	}
	options := config.LoadOptions{Kubernetes: to, Bundle: from}
	if from != "" {
		if options.Bundle, err = filepath.Abs(from); err != nil {
			return nil, nil, err
		}
	} else if file.Kubernetes != to && file.Bundle != "" { // that of the version which the file declares
		if options.Bundle, err = bundle.Find(filepath.Dir(file.Bundle), "", to, bundle.AnyArch); err != nil {
			return nil, nil, exit.Errorf(exit.Input, "%w; or name it: --bundle FILE", err)
		}
	}
	c, err = f.loadWith(options)
	return c, file, err
}

func newDrillWatch() *cobra.Command {
	flags := drillFlags{readOnly: true}
	cmd := &cobra.Command{
		Use:   "watch",
		Short: "Put load on the cluster while you change something yourself",
		Long: `Drill watch only puts the load on the cluster for a while. Meanwhile you pull a cable, restart a
machine or apply a change. It reports what clients noticed.

Exit code 0 if every goal is met, 7 if one was missed.`,
		Example: "  slipway drill watch -f cluster.hcl --for 2m --report watch.html",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			if long := flags.how.Duration; long < time.Second || long > 24*time.Hour {
				return exit.Errorf(exit.Input, "--for %s is not between 1s and 24h", long)
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			_, err = flags.run(cmd, c, drill.Watch)
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Duration, "for", time.Minute, "how long to run")
	return cmd
}

// etcdDrill is a drill that breaks etcd, and what there is to choose about it.
type etcdDrill struct {
	name, short, long, example string

	rate    float64       // requests per second, unless said otherwise
	during  time.Duration // default of --for; 0 where nothing lasts
	forWhat string
	node    string // what --node chooses; "" where nothing can be chosen
	do      func(drill.Options) operation.Operation[*drill.Plan]
}

const etcdDrillEnd = `

The report shows when writes worked again, when everything was healthy, and the data-loss window.
Exit code 0 if every goal is met, 7 if the drill ran to its end and a goal was missed. The drill
refuses, and breaks nothing, unless every etcd member votes and every API server is ready.`

func etcdDrills() []etcdDrill {
	return []etcdDrill{
		{
			name: "leader-loss", short: "Kill etcd's leader, under load", rate: 100, do: drill.LeaderLoss,
			long: `Drill leader-loss kills the etcd process of the leader, as a crash would, and changes nothing else.
The other members elect a new leader, and the kubelet restarts the old one.

Goals: writes work again within 3 s, no acknowledged write is lost, a watch misses no event, and the
member votes again by itself.`,
			example: "  slipway drill leader-loss -f cluster.hcl --report leader.html",
		},
		{
			name: "partition", short: "Cut a control plane off the network, under load", rate: 20, do: drill.Partition,
			during: drill.DefaultPartitionDuration, forWhat: "how long the node is cut off, 5s to 1h", node: "the control plane to cut off (default: the one with the endpoint's address, or else etcd's leader)",
			long: `Drill partition cuts one control plane off the network, as if its cable was pulled: an nftables
table drops all its traffic, except the SSH connections of this machine. By default it is the one
with the endpoint's address, or else etcd's leader, but never a node that sends the drill's load.
The kernel removes the rules by itself half a minute after the time is up, even if the drill was
killed.

Goals: no outage over 10 s, no acknowledged write lost, no event missed by a watch, and the node is
Ready again by itself.`,
			example: "  slipway drill partition -f cluster.hcl --for 30s\n  slipway drill partition -f cluster.hcl --node cp-2",
		},
		{
			name: "disk-full", short: "Fill the disk of one etcd member, under load", rate: 20, do: drill.DiskFull,
			during: drill.DefaultDiskFullDuration, forWhat: "how long the disk stays full after etcd has stopped, 5s to 1h", node: "the control plane whose disk to fill (default: a follower with a separate disk for etcd)",
			long: `Drill disk-full fills the file system of one member's etcd data with one file until etcd stops,
waits a while, and removes the file. The file system must be separate, with at most 64 GiB free, so
that nothing else is affected. A timer on the machine removes the file if the drill cannot. The
drill writes large values, 32 KiB each, because etcd allocates its files ahead.

Goals: no outage over 3 s, no acknowledged write lost, no event missed by a watch, and the member
votes again by itself.`,
			example: "  slipway drill disk-full -f cluster.hcl --node cp-3",
		},
		{
			name: "quorum-loss", short: "Destroy etcd on a majority of the control planes, and recover", rate: 20, do: drill.QuorumLoss,
			long: `Drill quorum-loss kills etcd on a majority of the control planes, including the leader, and moves
its manifests and data aside there. etcd has then lost its quorum for good. The drill recovers as
slipway etcd recover does: one member continues alone, and the others join it again.
Nothing is deleted: the old files are in /var/lib/etcd/removed-… and /var/lib/slipway/drill-… on
those machines.

Goals: writes work again, only writes of the last second before the break are lost, revisions never
go back, old watches expire and list again, and all control planes vote again.

If it is interrupted, it recovers the cluster first. If it is killed while etcd has no quorum, run
slipway etcd recover, then slipway apply.`,
			example: "  slipway drill quorum-loss -f cluster.hcl --report quorum.html",
		},
		{
			name: "restore", short: "Restore a snapshot under load", rate: 20, do: drill.Restore,
			during: 10 * time.Second, forWhat: "how long to continue writing after the snapshot, 5s to 1h",
			long: `Drill restore takes a snapshot of etcd, continues to write for a while, and restores the
snapshot, as slipway backup restore does. Everything that anybody wrote to the cluster after the snapshot
is lost. The report shows how many of the drill's own writes that are.

Goals: no write that was acknowledged before the snapshot is lost, revisions never go back, old
watches expire and list again, and all control planes vote again.

If it is interrupted during the restore, it finishes first. If it is killed there, the cluster is
down: run slipway backup restore with the snapshot in the folder snapshots of the state directory. Status
shows the command.`,
			example: "  slipway drill restore -f cluster.hcl --for 30s --report restore.html",
		},
	}
}

func newDrillEtcd(d etcdDrill) *cobra.Command {
	flags := drillFlags{rate: d.rate}
	cmd := &cobra.Command{
		Use: d.name, Short: d.short, Long: d.long + etcdDrillEnd, Example: d.example, Args: asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			if during := flags.how.Duration; d.during > 0 && (during < 5*time.Second || during > time.Hour) {
				return exit.Errorf(exit.Input, "--for %s is not between 5s and 1h", during)
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			_, err = flags.run(cmd, c, d.do)
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "baseline", 5*time.Second, "how long to measure before and after the change")
	if d.during > 0 {
		durationVar(cmd.Flags(), &flags.how.Duration, "for", d.during, d.forWhat)
	}
	if d.node != "" {
		cmd.Flags().StringVar(&flags.how.Node, "node", "", d.node)
		flags.completeNames(cmd, "node", controlPlanes)
	}
	return cmd
}

func newDrillPowerLoss() *cobra.Command {
	var flags drillFlags
	cmd := &cobra.Command{
		Use:   "power-loss",
		Short: "Cut a worker's power, under load",
		Long: `Drill power-loss starts a StatefulSet's pod on a worker, and cuts that machine's power through its
BMC. It waits until the pod runs elsewhere, and switches the machine on again. All other pods of the
worker are killed, too.

Goals: the pod runs elsewhere within 60 s, no outage of the API over 3 s, no acknowledged write
lost, and the node comes back into service by itself. Exit code 7 if the drill ran to its end and a
goal was missed.

If it is interrupted, it switches the machine on first. If it is killed, run
slipway node power on NODE.`,
		Example: "  slipway drill power-loss -f cluster.hcl --node w-2 --report machine.html",
		Args:    asUsed,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := flags.check(); err != nil {
				return err
			}
			c, err := flags.load()
			if err != nil {
				return err
			}
			_, err = flags.run(cmd, c, drill.PowerLoss)
			return err
		},
	}
	flags.add(cmd)
	durationVar(cmd.Flags(), &flags.how.Baseline, "baseline", 5*time.Second, "how long to measure before and after the change")
	cmd.Flags().StringVar(&flags.how.Node, "node", "", "the worker to switch off (default: the last one with a BMC)")
	flags.completeNames(cmd, "node", func(c *config.Cluster) []string { return nodeNames(c.Workers()) })
	return cmd
}
