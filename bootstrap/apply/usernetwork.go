package apply

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/step/install"
)

// installUserNetwork applies the manifests of a cluster whose pod network is the user's. It fails at once if there is
// no network after that.
func (a *Apply) installUserNetwork(ctx context.Context) error {
	err := install.WaitRegistered(ctx, a.fleet)
	if err != nil {
		return err
	}
	if a.manifests != nil {
		err = a.manifests.ApplyEarly(ctx)
	}
	if err == nil {
		err = install.RequireNetwork(ctx, a.fleet)
	}
	if errors.Is(err, install.ErrNoNetwork) { // the cluster serves, and may get data from now on
		return errors.Join(err, a.mode.markApplied(ctx, a.fleet, a.desired))
	}
	return err
}
