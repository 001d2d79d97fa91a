package apply

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
)

// ErrNothingToRollBack matches the error of a rollback that finds no change of version to undo.
var ErrNothingToRollBack = errors.New("nothing to take back")

func nothingToRollBack(why string) error {
	return exit.Errorf(exit.Input, "%w: %s", ErrNothingToRollBack, why).WithRemedy(
		"slipway rollback undoes a change of the Kubernetes version; " +
			"other settings go back with the file as it was, and slipway apply")
}

// takeBack makes the run one from the journal's To back to its From.
func (r *Apply) takeBack(j *journal.VersionChange, was string) error {
	switch {
	case j.Begun.IsZero():
		return nothingToRollBack("the version of this cluster was never changed")
	case j.Inferred:
		return nothingToRollBack(fmt.Sprintf("the change from %s to %s is not in the cluster's record, so only the state directory that began it can take it back", j.From, j.To))
	case j.Back && !j.Finished.IsZero():
		return nothingToRollBack(fmt.Sprintf("the change from %s to %s was taken back already", j.From, j.To))
	case !j.Unfinished() && was != j.To:
		return nothingToRollBack(fmt.Sprintf("the cluster runs %s, and the last change was from %s to %s", was, j.From, j.To))
	}
	j.Back, j.Finished = true, time.Time{}
	r.change = j
	c := *r.fleet.Cluster
	c.Kubernetes, c.Bundle = j.From, bundleOf(c.Bundle, j.To, j.From)
	r.fleet.Cluster = &c
	return nil
}

// bundleOf returns the bundle for a rollback, given the one at path. If that is of the version was, the result is the bundle beside it
// that is named after the version wanted, or "" for the usual places.
func bundleOf(path, was, wanted string) string {
	if !strings.Contains(filepath.Base(path), was) {
		// The run reports a file that cannot be opened when it needs it.
		if version, err := bundle.ReadVersion(path); err == nil && version == was {
			return ""
		}
		return path
	}
	beside := filepath.Join(filepath.Dir(path), strings.ReplaceAll(filepath.Base(path), was, wanted))
	if _, err := os.Stat(beside); err != nil {
		return ""
	}
	return beside
}
