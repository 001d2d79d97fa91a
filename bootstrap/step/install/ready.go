package install

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// WaitReady waits until every node is Ready and labelled, what Slipway has in kube-system runs, at least on the named node, and the endpoint
// answers. What makes these true, it does.
func WaitReady(ctx context.Context, f *fleet.Fleet, in *components.Input, on string) error {
	conditions := []wait.Condition{
		{Name: "every node is Ready", Test: f.NodesReady},
		{Name: "every pod of kube-system runs", Test: func(ctx context.Context) error { return applyLate(ctx, f, in, on) }},
	}
	return f.Stage("ready", func(sink event.Sink) error {
		ctx, cancel := f.WithTimeout(ctx)
		defer cancel()
		err := wait.Wait(ctx, sink, append(conditions, setUp(f)...)...)
		if err != nil && !f.Cluster.Network.HasFlannel() {
			return &unreadyError{err, f.Cluster.Network}
		}
		return err
	})
}

// setUp are the conditions of a ready cluster that need no pod network.
func setUp(f *fleet.Fleet) (conditions []wait.Condition) {
	conditions = append(conditions, wait.Condition{Name: "labels and taints are set", Test: asking(f, func(ctx context.Context, client *kube.Client) error {
		return client.UpdateNodes(ctx, desired.Nodes(f))
	})})
	if e := f.EndpointCondition(); e != nil {
		conditions = append(conditions, *e)
	}
	return conditions
}

// Settled is nil when a cluster that is as declared also runs. It changes nothing.
func Settled(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(f.NodesReady(ctx), systemReady(ctx, f, in, client)); err != nil {
		return err
	}
	for _, m := range f.ControlPlanes() { // the API may still show the pods of a dead member as ready
		for _, c := range m.ReadyConditions() {
			if err := c.Test(ctx); err != nil {
				return err
			}
		}
	}
	if e := f.EndpointCondition(); e != nil {
		return e.Test(ctx)
	}
	return nil
}

// controlPlaneUp waits for every etcd member and every API server.
func controlPlaneUp(ctx context.Context, f *fleet.Fleet, converged <-chan struct{}) error {
	var all []wait.Condition
	for _, m := range f.ControlPlanes() {
		all = append(all, m.ReadyConditions()...)
	}
	return waitStageAfter(ctx, f, "control-plane", converged, all...)
}

// WaitStage waits for conditions as one stage, at most for the fleet's timeout.
func WaitStage(ctx context.Context, f *fleet.Fleet, name string, conditions ...wait.Condition) error {
	return waitStageAfter(ctx, f, name, closed(), conditions...)
}

// waitStageAfter waits for conditions as one stage, no longer than the run's timeout after since.
func waitStageAfter(ctx context.Context, f *fleet.Fleet, name string, since <-chan struct{}, conditions ...wait.Condition) error {
	return f.Stage(name, func(sink event.Sink) error {
		ctx, cancel := fleet.WithinAfter(ctx, f, since)
		defer cancel()
		err := wait.Wait(ctx, sink, conditions...)
		if err != nil && errors.Is(context.Cause(ctx), errMachines) {
			return errMachines
		}
		return err
	})
}

// WaitWhole waits until m's etcd member and API server are ready. It waits as long as behind a change, so that a node which was put back has
// as much time as one that was changed.
func WaitWhole(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	long := f.WaitTimeout()
	if f.Timeout == 0 {
		long = max(long, f.Cluster.Upgrade.GateTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, long)
	defer cancel()
	return wait.Wait(ctx, sink, m.ReadyConditions()...)
}

// GateTimeout returns how long a changed node may take to become healthy before it is reverted.
func GateTimeout(f *fleet.Fleet) time.Duration {
	return min(f.Cluster.Upgrade.GateTimeout, cmp.Or(f.Timeout, f.Cluster.Upgrade.GateTimeout))
}

// WaitSystem waits until what the API holds for kube-system runs as it should.
func WaitSystem(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	return WaitStage(ctx, f, "addons", wait.Condition{
		Name: "every pod of kube-system runs",
		Test: func(ctx context.Context) error { return applyLate(ctx, f, in, "") },
	})
}
