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

// WaitReady waits until every node is Ready, Slipway's pods in kube-system run, and the endpoint answers. Meanwhile it
// sets labels and taints, and applies the late objects (see [IsLate]). If on is not "", only the pods on that node count.
func WaitReady(ctx context.Context, f *fleet.Fleet, in *components.Input, on string) error {
	conditions := []wait.Condition{
		{Name: "every node is Ready", Test: f.CheckNodesReady},
		{Name: "every pod of kube-system runs", Test: func(ctx context.Context) error { return applyLate(ctx, f, in, on) }},
	}
	return f.RunStage("ready", func(sink event.Sink) error {
		err := waitRollout(ctx, f, in, sink, append(conditions, baseConditions(f)...)...)
		if err != nil && !f.Cluster.Network.HasFlannel() {
			return &unreadyError{err, f.Cluster.Network}
		}
		return err
	})
}

// baseConditions returns the conditions of a ready cluster that need no pod network.
func baseConditions(f *fleet.Fleet) (conditions []wait.Condition) {
	conditions = append(conditions, wait.Condition{Name: "labels and taints are set",
		Test: withAPI(f, func(ctx context.Context, client *kube.Client) error {
			return client.UpdateNodes(ctx, desired.Nodes(f))
		})})
	if e := f.EndpointCondition(); e != nil {
		conditions = append(conditions, *e)
	}
	return conditions
}

// CheckReady checks once that the nodes, the control planes, Slipway's pods in kube-system and the endpoint are ready. It
// returns an error if any is not, and changes nothing.
func CheckReady(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(f.CheckNodesReady(ctx), checkSystemReady(ctx, f, in, client)); err != nil {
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

// waitAllControlPlanes waits for every etcd member and every API server.
func waitAllControlPlanes(ctx context.Context, f *fleet.Fleet, converged <-chan struct{}) error {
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

// waitStageAfter waits for conditions as one stage. The fleet's timeout starts when since is closed.
func waitStageAfter(
	ctx context.Context, f *fleet.Fleet, name string, since <-chan struct{}, conditions ...wait.Condition,
) error {
	return f.RunStage(name, func(sink event.Sink) error {
		ctx, cancel := fleet.WithTimeoutAfter(ctx, f, since)
		defer cancel()
		err := wait.Wait(ctx, sink, conditions...)
		if err != nil && errors.Is(context.Cause(ctx), errMachineFailed) {
			return errMachineFailed
		}
		return err
	})
}

// WaitEtcdAndAPIServer waits until m's etcd member and API server are ready. Unless the operator has set a timeout, it waits at
// least as long as a health gate, so that a reverted node gets as much time as a changed one.
func WaitEtcdAndAPIServer(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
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

// WaitSystem waits until Slipway's pods in kube-system run, and then applies the late objects (see [IsLate]).
func WaitSystem(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	return f.RunStage("addons", func(sink event.Sink) error {
		return waitRollout(ctx, f, in, sink, wait.Condition{
			Name: "every pod of kube-system runs",
			Test: func(ctx context.Context) error { return applyLate(ctx, f, in, "") },
		})
	})
}

// waitRollout waits for conditions. It gives up when Slipway's DaemonSets have made no progress for the fleet's timeout.
func waitRollout(ctx context.Context, f *fleet.Fleet, in *components.Input, sink event.Sink, conditions ...wait.Condition) error {
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	ctx, cancel := fleet.WithRolloutTimeout(ctx, f, objects)
	defer cancel()
	return wait.Wait(ctx, sink, conditions...)
}
