package install

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// SpareOldImages changes the state of each machine so that it keeps Slipway's old images, and returns the step that
// deletes them later. Machines change before DaemonSets and Deployments do, and the old pods must be able to restart
// until then. No registry has these images.
func SpareOldImages(f *fleet.Fleet) []plan.Step {
	var machines []*fleet.Machine
	for _, m := range f.Machines {
		m.State.Spared = nil
		for _, c := range m.Changes {
			if _, isUsers := node.UserImage(c.ID); c.Action == node.Delete && c.ID.Kind() == node.KindImage && !isUsers {
				m.State.Spared = append(m.State.Spared, c.ID)
			}
		}
		if len(m.State.Spared) > 0 {
			machines = append(machines, m)
		}
	}
	return step.OnMachines(f, "old-images", "deleted, since no pod needs them any more", machines,
		func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
			if err := m.Agent.DeleteSparedImages(ctx, sink); err != nil && ctx.Err() == nil {
				fleet.Warn(sink, "the old images stay until the next apply: "+err.Error())
			}
			return ctx.Err()
		})
}
