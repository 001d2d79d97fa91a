package rollout

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/workload"
)

// Finish uncordons the nodes that an earlier run has left cordoned, unless they are skipped. It looks at the workloads
// of an unfinished batch, and saves a change of version as finished. Call it when the cluster is ready.
func (r *Rollout) Finish(ctx context.Context) error {
	if err := r.uncordonExcept(ctx); err != nil {
		return err
	}
	if err := workload.Finish(ctx, r.Fleet); err != nil {
		return err
	}
	if r.Change == nil {
		return nil
	}
	r.Change.Finished = time.Now().UTC().Truncate(time.Second)
	if err := r.Fleet.Dir.Put(journal.AppliedFile, journal.AppliedFrom(r.Fleet.Cluster)); err != nil {
		return err
	}
	return r.Fleet.Dir.Put(journal.VersionChangeFile, r.Change)
}

// Applied returns the settings to save as applied while the rollout runs. During a change of version they have the
// version that the cluster is leaving.
func (r *Rollout) Applied() journal.Applied {
	w := journal.AppliedFrom(r.Fleet.Cluster)
	switch {
	case r.Change == nil:
	case r.Change.Back:
		w.Kubernetes = r.Change.To
	default:
		w.Kubernetes = r.Change.From
	}
	return w
}
