package rollout

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/state/journal"
)

// Finish ends a change of version once all of the cluster is whole.
func (r *Rollout) Finish(ctx context.Context) error {
	client, err := r.Fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	if err := client.Uncordon(ctx); err != nil { // those of a run that was cut off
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

// Applied is what the cluster was made with, as long as a change of version is not finished.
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
