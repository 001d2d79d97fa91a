package maintain

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/maintenance"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Options are the arguments of slipway maintain.
type Options struct {
	Nodes   []string // none for all
	Command string   // for /bin/sh; "" for none
	Reboot  Reboot

	Again      bool     // do not resume an unfinished run of the same command
	Repeat     []string // nodes that run the command again if its outcome is unknown
	AssumeDone []string // nodes on which a command counts as done if it has failed, or if its outcome is unknown
}

// Result is what a run has done to one machine.
type Result struct {
	Node     string `json:"node"`
	Done     bool   `json:"done"`
	Rebooted bool   `json:"rebooted"`
	Reason   string `json:"reason,omitempty"` // why a reboot was required
	Output   string `json:"output,omitempty"` // path of the command's output on this computer
}

// Maintenance is the plan of slipway maintain.
type Maintenance struct {
	Plan
	Results []*Result // in the order of the steps; the run fills them
}

// task is one command and rule for reboots, and its progress over the machines.
type task struct {
	*progress
	Options
	digest  string
	results map[string]*Result // by node; each is written by the goroutine of its machine
}

// Maintain returns the operation of slipway maintain. It resumes an unfinished run of the same task, and takes the machines first that
// an earlier run has left out. The error of planning or of running may be an [*UnknownError].
func Maintain(o Options) operation.Operation[*Maintenance] {
	return operation.Operation[*Maintenance]{Kind: operation.Maintain, Plan: o.plan}
}

func (o Options) plan(ctx context.Context, f *fleet.Fleet) (*Maintenance, error) {
	if err := o.validate(f); err != nil {
		return nil, err
	}
	p, chosen, err := connect(ctx, f, o.Nodes)
	if err != nil {
		return nil, err
	}
	t := &task{progress: p, Options: o, results: map[string]*Result{},
		digest: node.Hash([]byte(string(o.Reboot) + "\n" + o.Command))}
	out := new(Maintenance)
	out.Recheck = p.guardUnchanged
	run, resumes := p.record.Runs[t.digest]
	if resumes = resumes && !o.Again && time.Since(run.Updated) < resumeTime; !resumes {
		run = maintenance.Run{}
	}
	chosen, done := partition(chosen, func(m *fleet.Machine) bool {
		return t.isInterrupted(m) || !slices.Contains(run.Done, m.Node.Name)
	})
	if len(done) > 0 {
		out.Notes = append(out.Notes, fmt.Sprintf("This resumes a run of %s, which has done %s. --again begins anew.",
			run.Updated.UTC().Format("2006-01-02 15:04 MST"), summarize(done)))
	}
	if err := t.guardInterrupted(chosen); err != nil {
		return nil, err
	}
	seen, err := t.observe(ctx, chosen, resumes)
	if err != nil {
		return nil, err
	}
	dropUnconnected(f)
	chosen, idle := partition(chosen, func(m *fleet.Machine) bool { return t.hasWork(m, seen[m].status) })
	if len(idle) > 0 {
		out.Notes = append(out.Notes, "No reboot is required on "+summarize(idle)+".")
	}
	if len(chosen) == 0 && !resumes {
		return out, nil
	}
	batches, local := t.order(chosen, seen)
	if out.Risks, err = p.assess(ctx, batches, o.Reboot != Never); err != nil {
		return nil, err
	}
	if local != nil && o.Reboot != Never {
		out.Risks = append(out.Risks, plan.Outage.Each("Slipway runs on "+local.Node.Name+", which therefore comes last. "+
			"If it reboots, run the same command again to finish")...)
	}
	out.Risks = append(out.Risks, plan.Maintain.Says("These machines are maintained: "+summarize(chosen), fleet.Names(chosen)...)...)
	out.Steps = step.New("record", "the maintenance is recorded in the cluster, so that anybody can resume it",
		func(ctx context.Context) error { return t.begin(ctx, run, seen, idle) })
	for _, batch := range batches {
		out.Steps = append(out.Steps, t.batchStep(batch, seen)...)
		for _, m := range batch {
			t.results[m.Node.Name] = &Result{Node: m.Node.Name}
			out.Results = append(out.Results, t.results[m.Node.Name])
		}
	}
	out.Steps = slices.Concat(out.Steps, step.If(len(batches) == 0, p.workloadsStep()),
		step.New("finish", "the maintenance is recorded as finished", t.finish))
	return out, nil
}

func (o Options) validate(f *fleet.Fleet) error {
	switch {
	case !slices.Contains([]Reboot{IfRequired, Always, Never}, o.Reboot):
		return fleet.FlagErrorf("reboot", "%q is none of %s, %s and %s", o.Reboot, IfRequired, Always, Never)
	case o.Command == "" && o.Reboot == Never:
		return exit.New(exit.Input, "there is nothing to do", "give a command with --run, or allow reboots")
	}
	for _, name := range slices.Concat(o.Repeat, o.AssumeDone) {
		if !f.Declares(name) {
			return exit.New(exit.Input, fmt.Sprintf("%s has no node %q", f.Cluster.File, name),
				"--repeat and --assume-done take one of "+fleet.JoinNodeNames(f.Cluster.Nodes))
		}
		if slices.Contains(o.Repeat, name) && slices.Contains(o.AssumeDone, name) {
			return exit.New(exit.Input, "both --repeat and --assume-done name "+name, "leave one of them out")
		}
	}
	return nil
}

// partition separates the machines for which is returns true from the others, and keeps their order.
func partition(machines []*fleet.Machine, is func(*fleet.Machine) bool) (these, others []*fleet.Machine) {
	for _, m := range machines {
		if is(m) {
			these = append(these, m)
		} else {
			others = append(others, m)
		}
	}
	return these, others
}

// summarize names the first machines, and counts the rest.
func summarize(machines []*fleet.Machine) string {
	const most = 10
	names := fleet.Names(machines)
	if len(names) > most {
		names = append(names[:most], fmt.Sprintf("%d more", len(names)-most))
	}
	return fleet.JoinWithAnd(names)
}
