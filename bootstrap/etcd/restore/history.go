package restore

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/exit"
)

// history relates a restore to the cluster's record.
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
	return cmp.Or(r.guardSpec(), r.history.guardReverts(r.options.Overrule))
}

// guardReverts refuses a file that undoes the work of other operators, unless overrule is the record's serial number.
// A restore applies the file to the machines.
func (h history) guardReverts(overrule string) error {
	reverts, serial := h.log.Reverts(h.inputs, true), strconv.FormatInt(h.log.Last().Serial, 10)
	if h.fleet.LocalNode != "" || len(reverts) == 0 || overrule == serial {
		return nil
	}
	return exit.New(exit.Input, "nothing was changed: "+strings.Join(reverts, ". "),
		"update the cluster file, for example with git pull. If you mean to undo that work, add --overrule "+serial)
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
