package apply

import (
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
)

// ErrNothingToRollBack matches the error of a rollback that finds no change of version to undo.
var ErrNothingToRollBack = errors.New("nothing to take back")

func nothingToRollBack(why string) error {
	return exit.Errorf(exit.Input, "%w: %s", ErrNothingToRollBack, why).WithRemedy(
		"slipway rollback undoes a change of the Kubernetes version; " +
			"other settings go back with the file as it was, and slipway apply")
}

// startRollback sets up this run to undo the change j, from j.To to j.From. was is the version that was applied last.
func (a *Apply) startRollback(j *journal.VersionChange, was string) error {
	switch {
	case j.Begun.IsZero():
		return nothingToRollBack("the version of this cluster was never changed")
	case j.Inferred:
		return nothingToRollBack(fmt.Sprintf("the change from %s to %s is not in the cluster's record, "+
			"so only the state directory that began it can take it back", j.From, j.To))
	case j.Back && a.history.rollbackUnfinished():
		// The journal may be finished already, because the last steps of a rollback come after that.
	case j.Back && !j.Finished.IsZero():
		return nothingToRollBack(fmt.Sprintf("the change from %s to %s was taken back already", j.From, j.To))
	case !j.Unfinished() && was != j.To:
		return nothingToRollBack(fmt.Sprintf("the cluster runs %s, and the last change was from %s to %s", was, j.From, j.To))
	}
	j.Back, j.Finished = true, time.Time{}
	a.change = j
	a.fleet.SwitchVersion(j.To, j.From)
	return nil
}
