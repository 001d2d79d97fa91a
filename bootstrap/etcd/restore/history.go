package restore

import (
	"cmp"
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/record"
)

// history holds the cluster's record of operations, and the inputs that the restore adds to it.
type history struct {
	fleet  *fleet.Fleet
	log    *record.Log // as Plan has read it
	inputs record.Inputs
}

// readRecord brings the state directory up to date with the cluster, so that the restore knows all its machines.
func (r *Restore) readRecord(ctx context.Context) error {
	log, err := record.Read(ctx, r.fleet)
	if err != nil {
		return err
	}
	if !r.journal.Unfinished() {
		if err := log.UpdateCache(); err != nil {
			return err
		}
	}
	inputs, err := record.NewInputs(r.fleet, "", nil)
	if err != nil {
		return err
	}
	r.history = history{fleet: r.fleet, log: log, inputs: inputs}
	if r.journal.Unfinished() {
		return nil
	}
	return cmp.Or(r.guardClusterFile(), r.mode.guardReverts(r))
}

// addRestore adds the restore to the record. It reads the record again: on new machines, only the restored data has the
// earlier entries.
func (h history) addRestore(ctx context.Context) error {
	log, err := record.Read(ctx, h.fleet)
	if err != nil {
		return err
	}
	return log.Add(ctx, "restore", h.inputs)
}
