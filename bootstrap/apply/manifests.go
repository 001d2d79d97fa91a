package apply

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/step/manifests"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/plan"
)

// readManifests reads the user's manifests, if this run applies them. It returns the digest of all that the operator's files say.
func (r *Apply) readManifests() (digest string, err error) {
	if !r.Manifests {
		return r.Cluster.Digest(), nil
	}
	if r.manifests, err = manifests.New(r.Fleet); err != nil {
		return "", err
	}
	return r.manifests.Digest()
}

// compareManifests adds to p what changes for the user's objects. They come last.
func (r *Apply) compareManifests(ctx context.Context, p *plan.Plan) error {
	if r.manifests == nil || r.Down != nil {
		return nil
	}
	if err := r.manifests.Compare(ctx, p); err != nil {
		return fmt.Errorf("compare your manifests: %w", err)
	}
	if len(p.Manifests) == 0 || len(p.Course) == 0 {
		return nil
	}
	add, err := rollout.Adding(r.Fleet, p)
	if err == nil {
		add("manifests", fmt.Sprintf("%d of your objects", len(p.Manifests)))
	}
	return err
}

func (r *Apply) applyManifests(ctx context.Context) error {
	if r.manifests == nil {
		return nil
	}
	return r.manifests.Apply(ctx)
}
