package workload

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
)

// SelfGate stands in for a [Gate] on a worker that upgrades itself. Its kubelet may read only the node's own pods and
// their volumes. So the gate waits only for pods that a local volume ties to the node, and is not saved.
type SelfGate struct {
	fleet *fleet.Fleet
	tied  map[workload]int // Ready pods before the drain
}

// NewSelfGate must be called before the node f.LocalNode is drained. It needs f.KubeletAPI.
func NewSelfGate(ctx context.Context, f *fleet.Fleet) (*SelfGate, error) {
	g := &SelfGate{fleet: f}
	var err error
	g.tied, err = g.countTied(ctx)
	return g, err
}

// Pass waits until the node has as many tied pods Ready as before, at most for the fleet's timeout. It must be called
// after the node is uncordoned.
func (g *SelfGate) Pass(ctx context.Context, sink event.Sink) error {
	if len(g.tied) == 0 {
		return nil
	}
	ctx, cancel := g.fleet.WithTimeout(ctx)
	defer cancel()
	err := wait.Wait(ctx, sink, wait.Condition{
		Name: "the pods with local volumes are back", Node: g.fleet.LocalNode,
		Test: func(ctx context.Context) error {
			now, err := g.countTied(ctx)
			if err != nil {
				return err
			}
			var phrases []string
			for w, before := range g.tied {
				if now[w] < before {
					phrases = append(phrases, describe(w, now[w], before, "on this node"))
				}
			}
			if len(phrases) > 0 {
				return errors.New(summarize(phrases))
			}
			return nil
		},
	})
	if err != nil {
		return exit.Wrap(err).WithRemedy("this node is upgraded. Look at these workloads with kubectl before you " +
			"upgrade the next worker")
	}
	return nil
}

// countTied counts, for each workload, the node's Ready pods that cannot run elsewhere.
func (g *SelfGate) countTied(ctx context.Context) (map[workload]int, error) {
	client, on := g.fleet.KubeletAPI, metav1.ListOptions{FieldSelector: "spec.nodeName=" + g.fleet.LocalNode}
	tied := map[workload]int{}
	var failed error
	err := eachPod(ctx, client, metav1.NamespaceAll, on, func(p *corev1.Pod) {
		if w, ok := ownerOf(p); ok && isReady(p) && failed == nil {
			var is bool
			if is, failed = client.HasLocalVolume(ctx, p); is {
				tied[w]++
			}
		}
	})
	if err := errors.Join(err, failed); err != nil {
		return nil, fmt.Errorf("read the pods of %s: %w", g.fleet.LocalNode, err)
	}
	return tied, nil
}
