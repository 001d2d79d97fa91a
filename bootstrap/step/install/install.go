// Package install copies programs and images to machines, converges them, applies the cluster's own objects, and
// waits until everything is ready.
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

// errMachineFailed ends the wait for a cluster after a machine has failed. That machine's error has the cause.
var errMachineFailed = errors.New("no longer waited for, since a machine failed")

// Steps returns the steps that install a new cluster on machines.
func Steps(f *fleet.Fleet, in *components.Input, machines []*fleet.Machine) []plan.Step {
	return slices.Concat(
		FirewallStep(f, machines),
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

// EarlyObjectsStep is like [ObjectsStep], but waits only for one API server.
func EarlyObjectsStep(f *fleet.Fleet, in *components.Input) []plan.Step {
	return step.New("objects", "the cluster's objects are applied", func(ctx context.Context) error {
		return applyEarlyObjects(ctx, f, in, closed())
	})
}

// closed returns a closed channel, for a wait whose time runs from now.
func closed() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}

// Install installs a cluster on machines where nothing serves yet. Call [SendBlobs] first. Control planes and load balancers
// start first, while the workers are prepared. The workers' kubelets start when the API has the cluster's objects: an
// earlier kubelet could not join, and would back off.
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
			cancel(errMachineFailed)
		}
		close(converged)
	})
	wg.Go(func() {
		defer exit.OnPanic()
		if startFailed = startCluster(ctx, f, in, converged, serves); startFailed != nil {
			cancel(errMachineFailed)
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

// SendBlobs copies from the bundle to machines the programs and images that their changes need. It installs nothing.
func SendBlobs(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	return f.RunParallelStage("payload", machines, func(m *fleet.Machine, sink event.Sink) error {
		return m.SendBlobs(ctx, sink)
	})
}

// Converge applies the desired state of each machine, all in parallel and without health checks.
func Converge(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	return f.RunParallelStage("machines", machines, func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.Converge(ctx, m.State, sink)
	})
}

// prepareWorkers converges all of workers but their kubelets. It returns those where that succeeded.
func prepareWorkers(ctx context.Context, f *fleet.Fleet, workers []*fleet.Machine) (prepared []*fleet.Machine, err error) {
	var lock sync.Mutex
	err = f.RunParallelStage("prepare", workers, func(m *fleet.Machine, sink event.Sink) error {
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
	return f.RunParallelStage("workers", workers, func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.Converge(ctx, m.State, sink)
	})
}

// startCluster waits for all control planes, and applies the cluster's objects as soon as one API server is ready. Both
// timeouts start when converged is closed. It closes serves when the API has the objects.
func startCluster(
	ctx context.Context, f *fleet.Fleet, in *components.Input, converged <-chan struct{}, serves chan<- struct{},
) error {
	var up, objects error
	var wg sync.WaitGroup
	wg.Go(func() {
		defer exit.OnPanic()
		up = waitAllControlPlanes(ctx, f, converged)
	})
	wg.Go(func() {
		defer exit.OnPanic()
		if objects = applyEarlyObjects(ctx, f, in, converged); objects == nil {
			close(serves)
		}
	})
	wg.Wait()
	return errors.Join(up, objects)
}
