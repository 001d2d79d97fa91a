// Package step builds and runs the steps of a plan. The packages below it provide the steps, and each command puts
// them in order.
package step

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// New returns a list with one step that calls run. Lists of steps are combined with [slices.Concat].
func New(name, does string, run func(context.Context) error, nodes ...string) []plan.Step {
	return []plan.Step{{Name: name, Nodes: nodes, Does: does, Run: run}}
}

// OnMachines returns a list with one step that calls do for all machines in parallel, as [fleet.Fleet.RunParallelStage] does.
// The list is empty if there are no machines.
func OnMachines(
	f *fleet.Fleet, name, does string, machines []*fleet.Machine, do func(context.Context, *fleet.Machine, event.Sink) error,
) []plan.Step {
	return If(len(machines) > 0, New(name, does, func(ctx context.Context) error {
		return f.RunParallelStage(name, machines, func(m *fleet.Machine, sink event.Sink) error { return do(ctx, m, sink) })
	}, fleet.Names(machines)...))
}

// If returns steps if needed is true, and otherwise none.
func If(needed bool, steps []plan.Step) []plan.Step {
	if !needed {
		return nil
	}
	return steps
}

// Run runs steps in their order, and stops at the first error. It emits an [event.Step] before each, and saves how
// long the finished ones took for [Estimate].
func Run(ctx context.Context, f *fleet.Fleet, steps []plan.Step) error {
	var measured []statedir.Timing
	var err error
	for i, s := range steps {
		f.Sink.Emit(event.Event{
			Kind: event.Step, Subject: s.Name, Nodes: s.Nodes, Message: s.Does, Done: int64(i + 1), Total: int64(len(steps)),
		})
		began := time.Now()
		if err = s.Run(ctx); err != nil {
			break
		}
		for _, name := range timedNodes(s) {
			measured = append(measured, statedir.Timing{Stage: s.Name, Node: name, Started: began, Took: time.Since(began)})
		}
	}
	if failed := saveTimings(f.Dir, measured); failed != nil {
		fleet.Warn(f.Sink, "the next plan lacks estimates: "+failed.Error())
	}
	return err
}
