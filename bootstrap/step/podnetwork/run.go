package podnetwork

import (
	"context"
	"errors"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/plan"
)

// stage is the name of the step, and of the stage in events, that changes the network.
const stage = "network"

// heldAnnotation is on the DaemonSets while a change is unfinished. Its lines are the excused checks.
const heldAnnotation = "slipway.dev/network-change"

// Step returns the step that changes one node after the other. A nil Change has none. Meanwhile the DaemonSets have
// the strategy OnDelete, so the change stops if the step does. The next step must apply the cluster's objects.
func (c *Change) Step(f *fleet.Fleet, in *components.Input) []plan.Step {
	return step.If(c != nil, step.New(stage, "changed on one node at a time, each checked with traffic",
		func(ctx context.Context) error { return c.run(ctx, f, in) }))
}

func (c *Change) run(ctx context.Context, f *fleet.Fleet, in *components.Input) error {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	nodes, err := client.NodeNetworks(ctx)
	if err != nil {
		return err
	}
	return f.RunStage(stage, func(sink event.Sink) error {
		gate := newGate(f, client, nodes)
		excused := c.excused
		if !c.unfinished {
			excused = gate.runBaseline(ctx, sink)
		}
		daemons, err := applyWithoutRestart(ctx, in, client, excused)
		if err != nil {
			return err
		}
		for _, name := range troubledFirst(ctx, client, nodes, daemons) {
			var steps []wait.Condition
			for _, d := range daemons {
				steps = append(steps, wait.Condition{Name: d + " runs with the new settings",
					Test: func(ctx context.Context) error { return client.ReplaceDaemonPod(ctx, d, name) }})
			}
			if slices.Contains(daemons, kubeProxy) {
				steps = append(steps, gate.mode(name)...)
			}
			steps = append(steps, gate.checksFor(name, excused)...)
			if m := gate.machines[name]; m != nil && (c.unfinished || c.from.proxy != c.to.proxy) {
				steps = append(steps, wait.Condition{Name: "waiting connections use the new rules",
					Test: func(ctx context.Context) error {
						for _, services := range f.Cluster.Network.ServiceRanges() {
							if _, err := m.Agent.DeleteStaleConntrack(ctx, services); err != nil {
								return err
							}
						}
						return nil
					}})
			}
			if err := waitInOrder(ctx, f, event.On(sink, name, stage), steps); err != nil {
				return stoppedError(name, err)
			}
		}
		return nil
	})
}

// waitInOrder waits for the conditions of one node, one after the other.
func waitInOrder(ctx context.Context, f *fleet.Fleet, sink event.Sink, steps []wait.Condition) error {
	ctx, cancel := context.WithTimeout(ctx, install.GateTimeout(f))
	defer cancel()
	sink.Emit(event.Event{Kind: event.Started})
	for _, condition := range steps {
		if err := wait.Wait(ctx, sink, condition); err != nil {
			sink.Emit(event.Event{Kind: event.Failed, Message: err.Error()})
			return err
		}
	}
	sink.Emit(event.Event{Kind: event.Done})
	return nil
}

// applyWithoutRestart applies the network's objects with the update strategy OnDelete, so that no pod is replaced. It
// returns the names of the DaemonSets, flannel first.
func applyWithoutRestart(
	ctx context.Context, in *components.Input, client *kube.Client, excused []string,
) (names []string, err error) {
	objects, err := in.Objects()
	if err != nil {
		return nil, err
	}
	var daemons, rest []*unstructured.Unstructured
	for _, o := range objects {
		switch {
		case o.GetName() != flannel && o.GetName() != kubeProxy:
		case o.GetKind() == "ClusterRole" && !in.Cluster.Network.EnforcesPolicies():
			// nodes that still enforce them need their rights
		case o.GetKind() != "DaemonSet":
			rest = append(rest, o)
		default:
			o = o.DeepCopy()
			err = errors.Join(err,
				unstructured.SetNestedField(o.Object, string(appsv1.OnDeleteDaemonSetStrategyType), "spec",
					"updateStrategy", "type"),
				unstructured.SetNestedField(o.Object, strings.Join(excused, "\n"), "metadata", "annotations", heldAnnotation))
			daemons, names = append(daemons, o), append(names, o.GetName())
		}
	}
	if err != nil {
		return nil, err
	}
	// The DaemonSets go first: once the ConfigMaps are new, only they tell the next run of the change.
	if err := client.Apply(ctx, daemons); err != nil {
		return nil, err
	}
	slices.Sort(names)
	return names, client.Apply(ctx, rest)
}

// troubledFirst puts nodes first on which one of daemons is known not to run. Their neighbours could not pass the gate
// before them.
func troubledFirst(ctx context.Context, client *kube.Client, nodes []kube.NodeNetwork, daemons []string) []string {
	var first, rest []string
	for _, n := range nodes {
		troubled, err := client.CheckSystemPodsOn(ctx, n.Name)
		if err != nil && slices.ContainsFunc(daemons, func(d string) bool { return slices.Contains(troubled, d) }) {
			first = append(first, n.Name)
		} else {
			rest = append(rest, n.Name)
		}
	}
	return append(first, rest...)
}

// stoppedError returns the error about the node at which a change of the network failed.
func stoppedError(name string, err error) error {
	return exit.Errorf(exit.Failed, "%s: the change of the network stops at this node: %w", name, err).
		WithNode(name).WithRemedy("the node keeps the new settings, and its pods may be cut off. " +
		"To go back, apply the file as it was. To go on, mend the cause and apply again: " +
		"look at firewalls between the nodes, and at the logs of flannel and kube-proxy on this one")
}
