package maintain

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/maintenance"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// order returns the batches in which machines go out: those that an earlier run has left out, control planes and load
// balancers one by one, then workers. The machine that this process runs on comes last, and is also returned as local.
func (t *task) order(
	machines []*fleet.Machine, seen map[*fleet.Machine]*observation,
) (batches [][]*fleet.Machine, local *fleet.Machine) {
	isWorker := func(m *fleet.Machine) bool { return m.Node.Role == config.Worker }
	interrupted, rest := partition(machines, t.isInterrupted)
	here, rest := partition(rest, func(m *fleet.Machine) bool { return isOwnBoot(seen[m].status.Boot) })
	manual, rest := partition(rest, func(m *fleet.Machine) bool { _, away := t.absence(m); return away })
	workers, others := partition(interrupted, isWorker)
	batches = slices.Collect(slices.Chunk(others, 1))
	if len(workers) > 0 {
		batches = append(batches, workers)
	}
	workers, others = partition(rest, isWorker)
	batches = slices.AppendSeq(batches, slices.Chunk(append(manual, rollout.HolderLast(t.fleet, others)...), 1))
	batches = append(batches, workload.Batches(t.fleet.Cluster, workers)...)
	if len(here) > 0 {
		local = here[0]
	}
	return slices.AppendSeq(batches, slices.Chunk(here, 1)), local
}

// isOwnBoot reports whether this process runs on the machine that has that boot ID.
func isOwnBoot(boot string) bool {
	own, err := os.ReadFile("/proc/sys/kernel/random/boot_id") // only Linux has it, and only Linux can be a node
	return err == nil && boot == strings.TrimSpace(string(own))
}

// batchStep returns the step that maintains one batch.
func (t *task) batchStep(batch []*fleet.Machine, seen map[*fleet.Machine]*observation) []plan.Step {
	m := batch[0]
	a, away := t.absence(m)
	out, back := describeOut(t.fleet, m), "healthy again"
	if away {
		out = "is out already"
	}
	if a.Manual {
		back = "stays out"
	}
	var command string
	if t.Command != "" {
		command = "the command runs"
		if !slices.ContainsFunc(batch, func(m *fleet.Machine) bool { return !seen[m].hasBegun() }) {
			command = "the command is not repeated"
		}
	}
	reboot := map[Reboot]string{Always: "rebooted", IfRequired: "rebooted if required"}[t.Reboot]
	name := map[config.Role]string{
		config.ControlPlane: "control-planes", config.LoadBalancer: "balancers", config.Worker: "workers",
	}[m.Node.Role]
	return step.New("maintain-"+name, join(out, command, reboot, back),
		func(ctx context.Context) error { return t.runBatch(ctx, batch, a.Manual) }, fleet.Names(batch)...)
}

// hasBegun reports whether the task's command has begun on the machine, or counts as done.
func (o *observation) hasBegun() bool {
	return o.work.Task != "" && (o.work.Job == "" || o.status.JobBoot != "")
}

// runBatch takes machines through all stages, and then waits for the workloads. If one machine fails, it stays out, and
// the others still finish. stayOut is for a machine that slipway node out has taken out.
func (t *task) runBatch(ctx context.Context, batch []*fleet.Machine, stayOut bool) (err error) {
	f, gate := t.fleet, new(workload.Gate)
	if !stayOut {
		if gate, err = workload.NewGate(ctx, f, fleet.Names(batch)...); err != nil {
			return err
		}
	}
	left := slices.Clone(batch)
	stage := func(name string, do func(context.Context, *fleet.Machine, event.Sink) error) {
		passed := make([]*fleet.Machine, len(left))
		err = errors.Join(err, f.RunParallelStageStrict(name, left, func(m *fleet.Machine, sink event.Sink) error {
			err := do(ctx, m, sink)
			if err == nil {
				passed[slices.Index(left, m)] = m
			}
			return err
		}))
		left = slices.DeleteFunc(passed, func(m *fleet.Machine) bool { return m == nil })
	}
	stage("drain", func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
		if err := t.takeOut(ctx, m, false, sink); err != nil {
			return err
		}
		return t.beginWork(ctx, m, sink)
	})
	if t.Command != "" {
		stage("command", t.runCommand)
	}
	stage("reboot", t.rebootIfDue)
	stage("return", t.bringBack)
	if err != nil {
		return err
	}
	return f.RunStage("workloads", func(sink event.Sink) error { return gate.Pass(ctx, sink) })
}

// bringBack marks the task as done on m. Unless m is to stay out, it first passes its gate and returns to service.
func (t *task) bringBack(ctx context.Context, m *fleet.Machine, sink event.Sink) (err error) {
	result := t.results[m.Node.Name]
	if a, _ := t.absence(m); a.Manual {
		a.Work = maintenance.Work{}
		err = t.update(ctx, func(r maintenance.Record) {
			r.Away[m.Node.Name] = a
			t.markDone(r, m)
		})
	} else if err = t.waitHealthy(ctx, m, result.Rebooted, sink); err == nil {
		err = t.release(ctx, m, func(r maintenance.Record) { t.markDone(r, m) })
	}
	result.Done = err == nil
	return err
}
