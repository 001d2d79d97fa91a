package vitals

import (
	"context"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// AddFacts sets PodObstacle, Drift and DriftError of f, if r asks for them. It takes at most 12 seconds, even if a disk hangs.
func AddFacts(ctx context.Context, m machine.Machine, r node.FactsRequest, f *node.Facts) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	finishDrift := func() error { return nil }
	if r.Drift {
		finishDrift = start(ctx, m, "changed files", &f.Drift, findDrift)
	}
	if r.PodObstacle {
		if err := start(ctx, m, "the files that pods need", &f.PodObstacle, findPodObstacle)(); err != nil {
			f.PodObstacle = err.Error()
		}
	}
	if err := finishDrift(); err != nil {
		f.DriftError = err.Error()
	}
}
