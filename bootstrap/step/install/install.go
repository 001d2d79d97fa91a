// Package install brings machines what they lack, makes them what they should be, and waits until they are ready.
package install

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// errMachines ends the waiting for a cluster whose machines failed: their own errors say why.
var errMachines = errors.New("no longer waited for, since a machine failed")

// Steps returns the steps that make a cluster of machines where nothing serves yet.
func Steps(f *fleet.Fleet, in *components.Input, machines []*fleet.Machine) []plan.Step {
	return slices.Concat(
		SendStep(f, machines), // to all first: a machine can pass files on only until it has used them
		step.New("install", "control planes and load balancers start at once; then the cluster's objects, then workers",
			func(ctx context.Context) error { return Install(ctx, f, in, machines) }, fleet.Names(machines)...),
	)
}

// ObjectsStep returns the step that waits for the control planes of a cluster that serves, and applies its objects.
func ObjectsStep(f *fleet.Fleet, in *components.Input) []plan.Step {
	return step.New("objects", "the cluster's objects are applied", func(ctx context.Context) error {
		return startCluster(ctx, f, in, closed(), make(chan struct{}))
	})
}

// closed returns a closed channel, for a wait whose time runs from now.
func closed() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// Install needs [Send] first. It makes a cluster of machines where nothing serves yet. What everybody waits for comes first: control planes and
// balancers. Workers are prepared while those start. Their kubelets follow when the API holds the cluster's objects: one that starts before
// has nothing to join, and waits longer after each attempt.
func Install(ctx context.Context, f *fleet.Fleet, in *components.Input, machines []*fleet.Machine) error {
	var first, workers []*fleet.Machine
	for _, m := range machines {
		if m.Node.Role == config.Worker {
			workers = append(workers, m)
		} else {
			first = append(first, m)
		}
	}
	whole := ctx // preparing a worker is not ended by a failure elsewhere
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	converged, serves := make(chan struct{}), make(chan struct{})
	var machinesFailed, startFailed, prepareFailed, workersFailed error
	var wg sync.WaitGroup
	wg.Go(func() {
		defer exit.OnPanic()
		if machinesFailed = Converge(ctx, f, first); machinesFailed != nil {
			cancel(errMachines)
		}
		close(converged)
	})
	wg.Go(func() {
		defer exit.OnPanic()
		if startFailed = startCluster(ctx, f, in, converged, serves); startFailed != nil {
			cancel(errMachines)
		}
	})
	wg.Go(func() {
		defer exit.OnPanic()
		<-converged
		if machinesFailed != nil {
			return
		}
		workers, prepareFailed = prepareWorkers(whole, f, workers)
		select {
		case <-serves:
			workersFailed = startWorkers(ctx, f, workers)
		case <-ctx.Done():
		}
	})
	wg.Wait()
	if machinesFailed != nil {
		return machinesFailed
	}
	return errors.Join(startFailed, prepareFailed, workersFailed)
}

// Send brings to machines what they lack.
func Send(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	return f.EachStage("payload", machines, func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.SendBlobs(ctx, f.Bundle, m.Changes, sink)
	})
}

// Converge makes machines what their states say, all at once.
func Converge(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	return f.EachStage("machines", machines, func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.Converge(ctx, m.State, sink)
	})
}

// prepareWorkers converges all of workers but their kubelets. It returns those where that succeeded.
func prepareWorkers(ctx context.Context, f *fleet.Fleet, workers []*fleet.Machine) (prepared []*fleet.Machine, err error) {
	var lock sync.Mutex
	err = f.EachStage("prepare", workers, func(m *fleet.Machine, sink event.Sink) error {
		if err := m.Agent.Converge(ctx, WithoutKubelet(m.State), sink); err != nil {
			return err
		}
		lock.Lock()
		defer lock.Unlock()
		prepared = append(prepared, m)
		return nil
	})
	return prepared, err
}

// startWorkers converges prepared workers completely, which starts their kubelets.
func startWorkers(ctx context.Context, f *fleet.Fleet, workers []*fleet.Machine) error {
	return f.EachStage("workers", workers, func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.Converge(ctx, m.State, sink)
	})
}

// startCluster waits for the whole control plane and, as soon as one API server is ready, gives it the
// cluster's objects: the others need not be waited for. The time for either runs from converged. When the API holds
// them, serves is closed.
func startCluster(ctx context.Context, f *fleet.Fleet, in *components.Input, converged <-chan struct{}, serves chan<- struct{}) error {
	var up, objects error
	var wg sync.WaitGroup
	wg.Go(func() {
		defer exit.OnPanic()
		up = controlPlaneUp(ctx, f, converged)
	})
	wg.Go(func() {
		defer exit.OnPanic()
		if objects = applyObjects(ctx, f, in, converged); objects == nil {
			close(serves)
		}
	})
	wg.Wait()
	return errors.Join(up, objects)
}
