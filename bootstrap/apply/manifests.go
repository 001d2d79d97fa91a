package apply

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/manifests"
	"github.com/slipway/slipway/internal/plan"
)

// readManifests reads the user's manifests, if this run applies them. It returns the digest of all that the operator's files say.
func (r *Apply) readManifests() (digest string, err error) {
	if !r.options.Manifests {
		return r.fleet.Cluster.Digest(), nil
	}
	if r.manifests, err = manifests.New(r.fleet); err != nil {
		return "", err
	}
	return r.manifests.Digest()
}

// compareManifests adds to p what changes for the user's objects. They come last.
func (r *Apply) compareManifests(ctx context.Context, p *plan.Plan) error {
	if r.manifests == nil || r.down != nil {
		return nil
	}
	if err := r.manifests.Compare(ctx, p); err != nil {
		return fmt.Errorf("compare your manifests: %w", err)
	}
	return nil
}

// manifestsStep returns the step that applies the user's manifests, if there may be something to do.
func (r *Apply) manifestsStep(p *plan.Plan) []plan.Step {
	if r.manifests == nil || !r.manifests.Pending() {
		return nil
	}
	does := fmt.Sprintf("%d of your objects", len(p.Manifests))
	if r.down != nil {
		does = "your objects are compared and applied"
	}
	return step.New("manifests", does, r.manifests.Apply)
}
