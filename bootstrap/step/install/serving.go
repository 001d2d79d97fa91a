package install

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
)

// ConvergeServing changes a control plane that serves, and waits until it is whole again. Where its static pods change
// and its kubelet must restart, too, the pods come first, under the kubelet that runs: one that starts while etcd beside it is
// down waits for its API server before it starts anything, and the API server for etcd.
func ConvergeServing(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	// A run that was cut off while it took the machine over may have changed the pods, and the kubelet not yet.
	if f.TakingOver || ChangesPods(m.Changes) && RestartsKubelet(m.Changes) {
		if err := m.Agent.Converge(ctx, WithoutKubelet(m.State), sink); err != nil {
			return err
		}
		if err := WaitControlPlane(ctx, f, m, sink); err != nil {
			return err
		}
	}
	if err := m.Agent.Converge(ctx, m.State, sink); err != nil {
		return err
	}
	return WaitControlPlane(ctx, f, m, sink)
}
