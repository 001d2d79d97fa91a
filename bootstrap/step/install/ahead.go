package install

import (
	"context"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// FetchAhead lets machines that are in a cluster take in the images that they will need: that is what takes long, and restarts nothing. Where
// containerd does not run yet, such as on a worker whose first apply was killed, images come with everything else.
func FetchAhead(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine) error {
	var lacking []*fleet.Machine
	for _, m := range machines {
		if m.Facts.Cluster != "" && !startsContainerd(m.Changes) && slices.ContainsFunc(m.Changes, IsImage) {
			lacking = append(lacking, m)
		}
	}
	return TakeImages(ctx, f, lacking, func(m *fleet.Machine) node.State {
		ahead := Part(m.State)
		ahead.Resources = slices.DeleteFunc(slices.Clone(ahead.Resources), func(res node.Resource) bool { return res.Image == nil })
		return ahead
	})
}

// TakeImages converges machines to what of their States can be had ahead. Images take processors and disks, so control planes and balancers
// that serve go one after the other, and the API is never slow on more than one of them; all others go at once beside them.
func TakeImages(ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine, ahead func(*fleet.Machine) node.State) error {
	var serving sync.Mutex
	return f.EachStage("images", machines, func(m *fleet.Machine, sink event.Sink) error {
		if m.Node.Role != config.Worker && m.Facts.Cluster != "" {
			serving.Lock()
			defer serving.Unlock()
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return m.Agent.Converge(ctx, ahead(m), sink)
	})
}
