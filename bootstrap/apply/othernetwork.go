package apply

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/step/install"
)

// bringNetwork applies the manifests of a cluster whose pod network is the user's. It fails at once if there is no network after that.
func (r *Apply) bringNetwork(ctx context.Context) error {
	err := install.WaitRegistered(ctx, r.fleet)
	if err != nil {
		return err
	}
	if r.manifests != nil {
		err = r.manifests.PutAhead(ctx)
	}
	if err == nil {
		err = install.RequireNetwork(ctx, r.fleet)
	}
	if errors.Is(err, install.ErrNoNetwork) { // the cluster serves, and people will put data into it
		return errors.Join(err, r.mode.markApplied(ctx, r.fleet, r.desired))
	}
	return err
}
