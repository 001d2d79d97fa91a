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

// WaitControlPlane waits until m's control plane runs as its State says, and is whole.
func WaitControlPlane(ctx context.Context, m *fleet.Machine, timeout time.Duration, sink event.Sink) error {
	if err := WaitStaticPods(ctx, m, timeout, sink); err != nil { // first, or else what still runs from before would answer
		return err
	}
	return waitWithPods(ctx, m, timeout, sink, m.ReadyConditions()...)
}

// WaitStaticPods waits until m's static pods run as its State says.
func WaitStaticPods(ctx context.Context, m *fleet.Machine, timeout time.Duration, sink event.Sink) error {
	return waitWithPods(ctx, m, timeout, sink, wait.Condition{Name: "static pods run as wanted", Node: m.Node.Name, Test: func(context.Context) error { return nil }})
}

// waitWithPods waits until conditions hold while m's static pods run as its State says, no longer than there is hope: a pod that ends
// again and again will not come up by waiting, though it may be caught running.
func waitWithPods(ctx context.Context, m *fleet.Machine, timeout time.Duration, sink event.Sink, conditions ...wait.Condition) error {
	pods, err := fleet.StaticPods(m.State)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	run := func(ctx context.Context) error {
		found, err := m.Agent.WaitForStaticPods(ctx, node.WaitRequest{Annotation: components.InputsAnnotation, Pods: pods, Timeout: podPatience})
		if hopeless(found, m.Changes) {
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

// tooManyCrashes is how often the container of a pod that was just changed may end: the kubelet waits 10, 20 and 40 s between, and an API
// server whose etcd starts beside it may well end once or twice. Others may have ended many times: a controller manager does whenever it has no
// API server.
const tooManyCrashes = 4

// podPatience is how long a machine is left to wait for its static pods, before it says which are missing.
const podPatience = 3 * time.Second

// hopeless reports whether one of the pods that were changed ends again and again.
func hopeless(found node.WaitResult, changes []node.Change) bool {
	for pod, times := range found.Exits {
		if times >= tooManyCrashes && changesPod(changes, pod) {
			return true
		}
	}
	return false
}
