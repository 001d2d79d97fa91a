package rollout

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
)

// checkRollback refuses a rollback if the API servers of the previous version could not read what is stored by now.
func (r *Rollout) checkRollback(ctx context.Context) error {
	return r.Fleet.RunStage("guards", func(event.Sink) error {
		var found []error
		answered := false
		for _, m := range r.Fleet.ControlPlanes() {
			client, err := m.API()
			if err != nil {
				return err
			}
			if client.CheckReady(ctx) != nil {
				continue // another API server can report what this one has stored
			}
			answered = true
			unknown, err := client.ResourcesUnreadableBy(ctx, r.Change.Forms)
			if err != nil {
				return fleet.NodeError(m.Node.Name, err)
			}
			for _, kind := range unknown {
				found = append(found, fleet.UnfitError(m.Node.Name,
					fmt.Sprintf("its API server stores %s, which Kubernetes %s cannot read", kind, r.Change.From),
					"the cluster cannot go back with its data; what it held before is in "+r.Change.Snapshot))
			}
		}
		if !answered {
			return checkEtcdServes(ctx, r)
		}
		return errors.Join(found...)
	})
}

// checkEtcdServes refuses to begin a rollback while neither the API nor etcd serves, as after another operator's
// interrupted restore: the stored data cannot be checked. It allows the rollback of an interrupted change of version,
// which may be the cause.
func checkEtcdServes(ctx context.Context, r *Rollout) error {
	var begun journal.VersionChange
	if _, err := r.Fleet.Dir.Get(journal.VersionChangeFile, &begun); err != nil || begun.Back ||
		begun.Unfinished() && !r.Fleet.BreakLock {
		return err
	}
	var silent []error
	for _, m := range r.Fleet.ControlPlanes() {
		err := m.CheckEtcdHealthy(ctx)
		if err == nil {
			return nil
		}
		silent = append(silent, fleet.NodeError(m.Node.Name, err))
	}
	return fleet.UnfitError("", fmt.Sprintf("etcd does not serve, so nothing tells whether Kubernetes %s can read what "+
		"is stored: %v", r.Change.From, errors.Join(silent...)),
		"bring the cluster back with the version that it has, as slipway status says, and then roll back")
}

// BeginRollback saves in the state directory that a rollback has begun. It does nothing for other rollouts.
func (r *Rollout) BeginRollback() error {
	if !r.IsRollback() {
		return nil
	}
	return r.Fleet.Dir.Put(journal.VersionChangeFile, r.Change)
}
