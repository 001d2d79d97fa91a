package install

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// waitNewPodStarts waits until the node has started a new pod, if its change has other settings for the kubelet or
// containerd. Many bad settings spare the pods that run. A worker that changes itself may not create pods, and skips this.
func (g *HealthGate) waitNewPodStarts(ctx context.Context, sink event.Sink) error {
	f, m := g.fleet, g.machine
	if f.KubeletAPI != nil || !slices.ContainsFunc(m.Changes, components.ChangesOverlay) {
		return nil
	}
	pod := &kube.TrialPod{Node: m.Node.Name, Image: desired.Payload(f.Bundle.Manifest()).Images["pause"].Ref}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), baselineTimeout)
		defer cancel()
		if err := withAPI(f, pod.Delete)(ctx); err != nil {
			sink.Emit(event.Event{Kind: event.Warning, Message: "its trial pod is left in kube-system: " + err.Error()})
		}
	}()
	return wait.Wait(ctx, sink, wait.Condition{Name: "a new pod starts on it", Node: m.Node.Name,
		Test: func(ctx context.Context) error {
			err := withAPI(f, pod.CheckStarted)(ctx)
			if errors.Is(err, kube.ErrNoTrial) {
				sink.Emit(event.Event{Kind: event.Warning, Message: err.Error()})
				return nil
			}
			return err
		}})
}
