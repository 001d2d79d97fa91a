package rollout

import (
	"context"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// stopStuckPods stops the static pods of m that change, and its API server. The next converge starts them again.
//
// Call it for a control plane whose API server is down. Its kubelet uses only that server. A kubelet that has not reached
// the API since its own start never replaces a static pod, so a corrected manifest would have no effect. An API server
// without etcd also lets requests hang, and the kubelet waits minutes for those.
func stopStuckPods(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	return m.StopPods(ctx, sink, append(install.ChangedPods(m.Changes), layout.APIServer)...)
}

// stopIdlePods calls [stopStuckPods] for the control planes among idle whose pods change, or whose certificates have expired.
func (r *Rollout) stopIdlePods(ctx context.Context, idle []*fleet.Machine) error {
	stuck := slices.DeleteFunc(slices.Clone(idle), func(m *fleet.Machine) bool {
		return m.Node.Role != config.ControlPlane || !runsPods(m) || !install.ChangesPods(m.Changes) && !m.HasExpiredCertificate()
	})
	return r.Fleet.RunParallelStage("stop", stuck, func(m *fleet.Machine, sink event.Sink) error {
		return stopStuckPods(ctx, m, sink)
	})
}

// hasStuckPods reports whether static pods change on a control plane whose API server accepts no connections.
func hasStuckPods(ctx context.Context, m *fleet.Machine) bool {
	if !runsPods(m) || !install.ChangesPods(m.Changes) {
		return false
	}
	conn, err := m.Host.Dial(ctx, "tcp", netip.AddrPortFrom(m.Node.Address, layout.APIServerPort).String())
	if err == nil {
		conn.Close()
	}
	return err != nil
}

// runsPods reports whether the kubelet and containerd ran on m when it was observed.
func runsPods(m *fleet.Machine) bool {
	return !install.StartsUnit(m.Changes, node.KubeletUnitID) && !install.StartsUnit(m.Changes, node.ContainerdUnitID)
}
