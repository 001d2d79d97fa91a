package apply

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/step/install"
)

// installUserNetwork applies the charts and manifests of a cluster whose pod network is the user's. It fails at once if there is
// no network after that.
func (a *Apply) installUserNetwork(ctx context.Context) error {
	err := install.WaitRegistered(ctx, a.fleet)
	if err != nil {
		return err
	}
	if a.manifests != nil {
		err = a.applyEarly(ctx)
	}
	if err == nil {
		err = install.RequireNetwork(ctx, a.fleet)
	}
	if errors.Is(err, install.ErrNoNetwork) { // the cluster serves, and may get data from now on
		return errors.Join(err, a.mode.markApplied(ctx, a.fleet, a.desired))
	}
	return err
}

func (a *Apply) applyEarly(ctx context.Context) error {
	if err := a.prepareCharts(ctx); err != nil {
		return err
	}
	if err := a.charts.ApplyNetwork(ctx); err != nil {
		return err
	}
	if a.charts.Pending() { // the other manifests may need the other charts, so they wait unless the network needs them
		client, err := a.fleet.AnyAPI(ctx)
		if err != nil {
			return err
		}
		if none, err := client.NoNodeHasNetwork(ctx); err != nil || !none {
			return err
		}
	}
	return a.manifests.ApplyEarly(ctx)
}
