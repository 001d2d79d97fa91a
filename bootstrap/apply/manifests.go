package apply

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/manifests"
	"github.com/slipway/slipway/internal/plan"
)

// readManifests reads the user's manifests, if this run applies them. It returns the digest of all that the operator's
// files say.
func (a *Apply) readManifests() (digest string, err error) {
	if !a.options.Manifests {
		return a.fleet.Cluster.Digest(), nil
	}
	if a.manifests, err = manifests.New(a.fleet); err != nil {
		return "", err
	}
	return a.manifests.Digest()
}

// compareManifests adds to p what changes for the user's charts and objects. They come last.
func (a *Apply) compareManifests(ctx context.Context, p *plan.Plan) error {
	if a.manifests == nil || a.down != nil {
		return nil
	}
	if err := a.compareCharts(ctx, p); err != nil {
		return err
	}
	if err := a.manifests.Compare(ctx, p); err != nil {
		return fmt.Errorf("compare your manifests: %w", err)
	}
	return nil
}

// manifestsStep returns the step that applies the user's manifests, if there may be something to do.
func (a *Apply) manifestsStep(p *plan.Plan) []plan.Step {
	if a.manifests == nil || !a.manifests.Pending() {
		return nil
	}
	does := fmt.Sprintf("%d of your objects", len(p.Manifests))
	if a.down != nil {
		does = "your objects are compared and applied"
	}
	return step.New("manifests", does, a.manifests.Apply)
}
