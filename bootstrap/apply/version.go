package apply

import (
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/statedir"
)

// findVersionChange finds the change of version that this run begins or continues. was is the version that was applied
// last. It returns an objection if the cluster cannot go to the file's version, or if a change to another version is
// unfinished.
func (a *Apply) findVersionChange(was string) ([]config.Objection, error) {
	j := a.fleet.Dir.State().VersionChange()
	if a.options.Rollback {
		return nil, a.startRollback(&j, was)
	}
	now := a.fleet.Cluster.Kubernetes
	at := config.Objection{At: a.fleet.Cluster.Places.Kubernetes, Summary: "Changed version"}
	switch {
	case j.Unfinished() && j.Back:
		at.Detail = fmt.Sprintf("The change from %s to %s is being taken back, and that is unfinished: "+
			"`slipway rollback` finishes it.", j.From, j.To)
	case j.Unfinished() && now == j.From:
		at.Detail = fmt.Sprintf("A change from %s to %s is unfinished, and the file says %s. "+
			"Write `kubernetes = %q` and apply, which finishes it, or take it back with `slipway rollback`.", j.From, j.To,
			now, j.To)
	case j.Unfinished() && now != j.To:
		at.Detail = fmt.Sprintf("A change from %s to %s is unfinished, and the file says %s. "+
			"Write `kubernetes = %q` and apply, which finishes it.", j.From, j.To, now, j.To)
	case j.Unfinished():
		a.change = &j
	case was == "" || was == now:
	case a.options.TakeOver && kubeversion.SameMinor(was, now):
		// was may be from a takeover that never began: guardVersion decides
		a.change = &statedir.VersionChange{From: was, To: now}
	default:
		if at.Detail = preflight.UpgradeObstacle(was, now); at.Detail == "" {
			a.change = &statedir.VersionChange{From: was, To: now}
		}
	}
	if at.Detail != "" {
		return []config.Objection{at}, nil
	}
	return nil, nil
}

// guardVersion applies the rules for the version that depend on what the machines run.
func (a *Apply) guardVersion() error {
	at := config.Objection{At: a.fleet.Cluster.Places.Kubernetes}
	known := kubeversion.Known()
	minor, _ := known.Find(a.fleet.Cluster.Kubernetes)
	switch {
	case a.options.TakeOver && a.change != nil && (!a.takingOver || !takeover.NotBegun(a.fleet)) &&
		kubeversion.Older(a.change.To, a.change.From):
		at.Summary, at.Detail = "Changed version", preflight.UpgradeObstacle(a.change.From, a.change.To)
	case a.takingOver && a.change != nil && !takeover.NotBegun(a.fleet) && !kubeversion.SameMinor(a.change.From, a.change.To):
		at.Summary = "Changed version"
		at.Detail = fmt.Sprintf("The takeover is unfinished. Write `kubernetes = %q` and apply, which finishes it. "+
			"Upgrade afterwards.", a.change.From)
	case a.takingOver:
		a.change = nil // the takeover replaces every program anyway, and takeover.Guard checks the version
		return nil
	case minor.EndOfLife && a.fleet.IsNewCluster():
		at.Summary = "End of life"
		at.Detail = fmt.Sprintf("Kubernetes %s gets no more security fixes, "+
			"so Slipway creates no new cluster of it. Write `kubernetes = %q`.", minor.Name(), known.Default())
	default:
		return nil
	}
	return a.fleet.Cluster.Refuse(at)
}

// ErrNothingToRollBack matches the error of a rollback that finds no change of version to undo.
var ErrNothingToRollBack = errors.New("nothing to take back")

func nothingToRollBack(why string) error {
	return exit.Errorf(exit.Input, "%w: %s", ErrNothingToRollBack, why).WithRemedy(
		"a rollback undoes only a change of the Kubernetes version; " +
			"other settings go back with the file as it was, and `slipway apply`")
}

// startRollback sets up this run to undo the change j, from j.To to j.From. was is the version that was applied last.
func (a *Apply) startRollback(j *statedir.VersionChange, was string) error {
	switch {
	case j.Begun.IsZero():
		return nothingToRollBack("the version of this cluster was never changed")
	case j.Inferred:
		return nothingToRollBack(fmt.Sprintf("the change from %s to %s is not in the cluster's record, "+
			"so only the state directory that began it can take it back", j.From, j.To))
	case j.Back && a.history.rollbackUnfinished():
		// The change may be finished already, because the last steps of a rollback come after that.
	case j.Back && !j.Finished.IsZero():
		return exit.Wrap(nothingToRollBack(fmt.Sprintf("the change from %s to %s was taken back already", j.From, j.To))).
			WithRemedy(fmt.Sprintf("write `kubernetes = %q` into the file, and run `slipway apply`", j.From))
	case !j.Unfinished() && was != j.To:
		return nothingToRollBack(fmt.Sprintf("the cluster runs %s, and the last change was from %s to %s", was, j.From, j.To))
	}
	j.Back, j.Finished = true, time.Time{}
	a.change = j
	a.fleet.SwitchVersion(j.To, j.From)
	return nil
}
