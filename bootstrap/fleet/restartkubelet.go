package fleet

import (
	"context"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
)

// RestartKubelets restarts the kubelet on all machines in parallel, as the stage "rejoin". why is the reason that the
// user sees.
func RestartKubelets(ctx context.Context, f *Fleet, machines []*Machine, why string) error {
	return f.RunParallelStage("rejoin", machines, func(m *Machine, sink event.Sink) error {
		sink.Emit(event.Event{Kind: event.Changed, Subject: string(node.KubeletUnitID), Message: "restart: " + why})
		if m.Host == nil {
			return m.notConnected()
		}
		return m.Agent.RestartKubelet(ctx)
	})
}
