package drill

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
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
	why := d.fleet.RunStage("verify", func(sink event.Sink) error {
		client, err := d.waitForAPI(ctx, sink)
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

// apiTimeout limits the wait for an API server after the load has stopped.
const apiTimeout = time.Minute

// waitForAPI returns a client of an API server that is ready. It tries more than once, because the first request to a
// machine that has rebooted fails.
func (d *drilling) waitForAPI(ctx context.Context, sink event.Sink) (client *kube.Client, err error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	err = wait.Wait(ctx, sink, wait.Condition{Name: "an API server is ready", Test: func(ctx context.Context) (err error) {
		client, err = d.fleet.AnyAPI(ctx)
		return err
	}})
	return client, err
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
