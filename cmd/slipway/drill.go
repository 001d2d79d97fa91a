package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/bootstrap/drill"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/report"
)

func newDrill() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drill",
		Short: "Test a cluster under load, and report what clients notice",
		Long: `A drill puts a small, steady load on a cluster, upgrades or breaks it, and reports every request
that failed or was slow, with the stage and the node that was being changed.

The load runs in its own namespace, slipway-drill, which is removed at the end. It writes and reads
through the API's endpoint with a new connection for each request. It keeps a watch open, and polls
a Service through kube-proxy on every node. Afterwards every acknowledged write must be there, and
every earlier ConfigMap, Secret and Deployment must be unchanged.

All but upgrade and watch break the cluster and repair it. Use those only on test clusters.

You must allow drills: write drill { allow = ["upgrade"] } into the cluster file, or give --agree
with the cluster's name.`,
	}
	cmd.AddCommand(newDrillUpgrade(), newDrillWatch(), newDrillMachineLoss())
	for _, d := range etcdDrills() {
		cmd.AddCommand(newDrillEtcd(d))
	}
	return cmd
}

// drillFlags are those of every drill.
type drillFlags struct {
	clusterFlags
	how        drill.Options
	agree      string
	page, json string
	rate       float64 // that the drill has unless another is asked for; 0: 20
}

func (f *drillFlags) add(cmd *cobra.Command) {
	f.clusterFlags.add(cmd)
	flags := cmd.Flags()
	flags.Float64Var(&f.how.Rate, "rate", cmp.Or(f.rate, 20), "API requests per second, half of them writes, 1 to 500")
	flags.Float64Var(&f.how.PollRate, "services-rate", 2, "polls of the Service per second and node, 0.1 to 50")
	flags.StringVar(&f.agree, "agree", "", "the cluster's name: allow this drill once")
	flags.StringVar(&f.page, "report", "", "also write the report to a file, as an HTML page with a timeline")
	flags.StringVar(&f.json, "json", "", "also write the report to a file, as JSON")
	_ = cmd.MarkFlagFilename("report", "html") // fails only for a flag that does not exist
	_ = cmd.MarkFlagFilename("json", "json")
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
		wrong = append(wrong, fmt.Sprintf("--calm %s is not between 0s and 1h", f.how.Baseline))
	}
	for _, path := range []string{f.page, f.json} {
		if path == "" {
			continue
		}
		t, err := durable.Create(path, 0o600)
		if err != nil {
			wrong = append(wrong, fmt.Sprintf("the report cannot be written to %s: %v", path, err))
			continue
		}
		_ = t.Discard() // it was only to see whether it can be made
	}
	if len(wrong) > 0 {
		return exit.New(exit.Input, strings.Join(wrong, "; "), "")
	}
	return nil
}

// run has c drilled and shows the report, also that of a drill that ended early.
func (f *drillFlags) run(cmd *cobra.Command, c *config.Cluster, name string, open fleet.Options, do func(*fleet.Fleet) (*report.Report, error)) (*report.Report, error) {
	o, err := output(cmd)
	if err != nil {
		return nil, err
	}
	if err := c.CheckDrillAllowed(name, f.agree); err != nil {
		return nil, exit.Wrap(err).WithCode(exit.Input)
	}
	klog.SetLogger(klog.Logger{}) // client-go writes to stderr otherwise, about connections whose end is what is looked for
	f.how.Events = new(event.Relay)
	open.Observer = f.how.Events
	var report *report.Report
	_, err = followOn(o, c, f.timeout, "drill "+name, true, open, func(r *fleet.Fleet) (err error) {
		report, err = do(r)
		return err
	})
	if report == nil {
		return nil, err
	}
	err = errors.Join(err, o.Drill(report), f.write(report))
	for _, path := range []string{f.page, f.json} {
		if path != "" {
			o.Note("The report is in %s.", path)
		}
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

// write puts the report into the files that were asked for.
func (f *drillFlags) write(r *report.Report) error {
	var failed []error
	if f.page != "" {
		failed = append(failed, writeFile(f.page, r.WriteHTML))
	}
	if f.json != "" {
		failed = append(failed, writeFile(f.json, func(w io.Writer) error {
			enc := json.NewEncoder(w)
			enc.SetIndent("", " ")
			return enc.Encode(r)
		}))
	}
	return errors.Join(failed...)
}

// writeFile puts a file in place that is whole or not there.
func writeFile(path string, write func(io.Writer) error) error {
	var text bytes.Buffer
	if err := write(&text); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return safefile.Write(path, text.Bytes())
}
