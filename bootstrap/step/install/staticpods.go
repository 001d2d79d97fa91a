package install

import (
	"cmp"
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/node"
)

// WaitControlPlane waits until m's static pods run as m.State says, and its etcd member and API server are ready. Each
// of the two waits may take timeout. It gives up early if a changed pod keeps crashing.
func WaitControlPlane(ctx context.Context, m *fleet.Machine, timeout time.Duration, sink event.Sink) error {
	if err := WaitStaticPods(ctx, m, timeout, sink); err != nil { // first, or the old pods would answer
		return err
	}
	return WaitServing(ctx, m, timeout, sink)
}

// WaitServing waits at most for timeout until m's etcd member and API server are ready. Call it after [WaitStaticPods].
// It gives up early if a changed pod keeps crashing.
func WaitServing(ctx context.Context, m *fleet.Machine, timeout time.Duration, sink event.Sink) error {
	return waitWithPods(ctx, m, m.State, timeout, sink, m.ReadyConditions()...)
}

// WaitStaticPods waits at most for timeout until m's static pods run as m.State says. It gives up early if a changed
// pod keeps crashing.
func WaitStaticPods(ctx context.Context, m *fleet.Machine, timeout time.Duration, sink event.Sink) error {
	return WaitPodsOf(ctx, m, m.State, timeout, sink)
}

// WaitPodsOf is like [WaitStaticPods] for the static pods of s, which is a part of m.State.
func WaitPodsOf(ctx context.Context, m *fleet.Machine, s node.State, timeout time.Duration, sink event.Sink) error {
	return waitWithPods(ctx, m, s, timeout, sink, wait.Condition{Name: "static pods run as wanted", Node: m.Node.Name,
		Test: func(context.Context) error { return nil }})
}

// waitWithPods waits until conditions hold while m's static pods run as s says. It gives up early if a changed
// pod keeps crashing, even if that pod runs at the moment.
func waitWithPods(
	ctx context.Context, m *fleet.Machine, s node.State, timeout time.Duration, sink event.Sink, conditions ...wait.Condition,
) error {
	pods, err := fleet.StaticPodDigests(s)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	run := func(ctx context.Context) error {
		found, err := m.Agent.WaitForStaticPods(ctx,
			node.WaitRequest{Annotation: components.InputsAnnotation, Pods: pods, Timeout: podPollTimeout})
		if isCrashLooping(found, m.Changes) {
			cancel()
		}
		return cmp.Or(err, found.Err())
	}
	for i, c := range conditions {
		conditions[i].Test = func(ctx context.Context) error {
			if err := c.Test(ctx); err != nil {
				return cmp.Or(run(ctx), err)
			}
			return run(ctx)
		}
	}
	return wait.Wait(ctx, sink, conditions...)
}

// tooManyCrashes is the number of exits after which a changed pod counts as broken. The kubelet backs off for 10, 20
// and 40 s, and an API server may exit once or twice while its etcd starts. Unchanged pods do not count: a controller
// manager exits whenever it has no API server.
const tooManyCrashes = 4

// podPollTimeout is how long a machine waits for its static pods before it reports the missing ones.
const podPollTimeout = 3 * time.Second

// isCrashLooping reports whether a changed pod has exited [tooManyCrashes] times.
func isCrashLooping(found node.WaitResult, changes []node.Change) bool {
	for pod, times := range found.Exits {
		if times >= tooManyCrashes && ChangesPod(changes, pod) {
			return true
		}
	}
	return false
}
