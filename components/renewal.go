package components

import (
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// renewalTurn is how many seconds or minutes lie between the timers of two control planes.
const renewalTurn = 8

// renewal returns the timer with which a control plane renews its certificates, and its service. The service also runs
// at boot, before the kubelet.
func (in *Input) renewal(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane {
		return nil, nil
	}
	return in.timed("slipway-renew", layout.RenewUnit, map[string]any{
		"Command":  in.agentCommand(n) + " node renew-due --lifetime=" + in.Cluster.PKI.Lifetime.String(),
		"Schedule": in.renewalSchedule(n),
		// The kubelet's certificates may be in the data directory, which is not mounted yet at boot.
		"Mounts": slices.DeleteFunc(in.bindMounts(n), func(m node.Mount) bool { return m.Path != layout.Kubelet }),
	})
}

// renewalSchedule returns when n looks at its certificates, as a systemd calendar event: every hour, or every minute if
// they last less than a day. Each control plane has a turn of its own, so none waits for another.
func (in *Input) renewalSchedule(n config.Node) string {
	i := slices.IndexFunc(in.Cluster.ControlPlanes(), func(o config.Node) bool { return o.Name == n.Name })
	turn := max(i, 0) * renewalTurn % 60
	if in.Cluster.PKI.Lifetime < 24*time.Hour {
		return fmt.Sprintf("*:*:%02d UTC", turn)
	}
	return fmt.Sprintf("*:%02d:00 UTC", turn)
}
