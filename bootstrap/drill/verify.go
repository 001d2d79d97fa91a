package drill

import (
	"context"

	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/drill/traffic"
)

// objects are compared before and after the drill.
type objects struct {
	before traffic.Inventory
	owned  map[string]bool // those that the drill itself may change
}

// verify looks for all acknowledged writes and for the objects from before, and notes in the report what is missing.
func (d *drilling) verify(ctx context.Context, about *report.Report) {
	why := d.fleet.RunStage("verify", func(event.Sink) error {
		client, err := d.fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		all := d.api.Verify(ctx, client.Typed)
		about.Writes, about.Watch, about.Loss = all.Writes, all.Watch, all.Loss
		after, err := traffic.TakeInventory(ctx, client.Typed, d.objects.owned)
		if err != nil {
			about.Objects.Unchecked = err.Error()
			return nil
		}
		about.Objects = d.objects.before.Compare(after)
		return nil
	})
	if why != nil {
		about.Writes.Unchecked, about.Watch.Unchecked, about.Objects.Unchecked = why.Error(), why.Error(), why.Error()
	}
}

// ownObjects lists the objects that an upgrade may change, by "Kind namespace/name". It is nil if the drill upgrades nothing.
func (d *drilling) ownObjects() (map[string]bool, error) {
	if d.fleet.Bundle == nil {
		return nil, nil
	}
	objects, err := desired.Input(d.fleet, nil).Objects()
	if err != nil {
		return nil, err
	}
	out := map[string]bool{}
	for _, o := range objects {
		out[kube.ID(o)] = true
	}
	return out, nil
}
