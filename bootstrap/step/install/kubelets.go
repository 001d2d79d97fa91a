package install

import (
	"context"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
)

// RestartKubelets restarts the kubelet on all machines in parallel, as the stage "rejoin". why is the reason that the
// user sees.
func RestartKubelets(ctx context.Context, via *reach.Reach, machines []*reach.Machine, why string) error {
	return via.RunParallelStage("rejoin", machines, func(m *reach.Machine, sink event.Sink) error {
		sink.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: string(node.KubeletUnitID), Message: "restart: " + why})
		return m.RestartKubelet(ctx)
	})
}
