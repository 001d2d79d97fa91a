package decide

import (
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/statedir"
)

// VersionChange returns the change of version that this run begins or continues, or nil. It returns
// an objection if the cluster cannot go to the file's version, or if a change to another version is
// unfinished.
func (in Input) VersionChange() (change *statedir.VersionChange, _ []config.Objection) {
	j, was, now := in.State.VersionChange(), in.State.Applied.Kubernetes, in.File.Kubernetes
	at := config.Objection{At: in.File.Places.Kubernetes, Summary: "Changed version"}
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
		change = &j
	case was == "" || was == now:
	case in.Asked.TakeOver && kubeversion.SameMinor(was, now):
		// was may be from a takeover that never began: GuardVersion decides
		change = &statedir.VersionChange{From: was, To: now}
	default:
		if at.Detail = preflight.UpgradeObstacle(was, now); at.Detail == "" {
			change = &statedir.VersionChange{From: was, To: now}
		}
	}
	if at.Detail != "" {
		return nil, []config.Objection{at}
	}
	return change, nil
}

// GuardVersion applies the rules for the version that depend on what the machines run.
func (in Input) GuardVersion() error {
	at := config.Objection{At: in.File.Places.Kubernetes}
	known := kubeversion.Known()
	minor, _ := known.Find(in.File.Kubernetes)
	switch {
	case in.Asked.TakeOver && in.Change != nil && (!in.TakingOver || !in.Seen.IsUnclaimed()) &&
		kubeversion.Older(in.Change.To, in.Change.From):
		at.Summary, at.Detail = "Changed version", preflight.UpgradeObstacle(in.Change.From, in.Change.To)
	case in.TakingOver && in.Change != nil && !in.Seen.IsUnclaimed() && !kubeversion.SameMinor(in.Change.From, in.Change.To):
		at.Summary = "Changed version"
		at.Detail = fmt.Sprintf("The takeover is unfinished. Write `kubernetes = %q` and apply, which finishes it. "+
			"Upgrade afterwards.", in.Change.From)
	case in.TakingOver:
		return nil // the takeover has its own check of the version
	case minor.EndOfLife && in.Seen.IsNew():
		at.Summary = "End of life"
		at.Detail = fmt.Sprintf("Kubernetes %s gets no more security fixes, "+
			"so Slipway creates no new cluster of it. Write `kubernetes = %q`.", minor.Name(), known.Default())
	default:
		return nil
	}
	return in.File.Refuse(at)
}

// ErrNothingToRollBack matches the error of a rollback that finds no change of version to undo.
var ErrNothingToRollBack = errors.New("nothing to take back")

func nothingToRollBack(why string) error {
	return exit.Errorf(exit.Input, "%w: %s", ErrNothingToRollBack, why).WithRemedy(
		"a rollback undoes only a change of the Kubernetes version; " +
			"other settings go back with the file as it was, and `slipway apply`")
}

// Rollback returns the last change of version, turned back: the cluster goes from its To to its From. isResumed says that
// the last entry of the cluster's record is a rollback that has failed or was interrupted.
func (in Input) Rollback(isResumed bool) (*statedir.VersionChange, error) {
	j, was := in.State.VersionChange(), in.State.Applied.Kubernetes
	switch {
	case j.Begun.IsZero():
		return nil, nothingToRollBack("the version of this cluster was never changed")
	case j.Inferred:
		return nil, nothingToRollBack(fmt.Sprintf("the change from %s to %s is not in the cluster's record, "+
			"so only the state directory that began it can take it back", j.From, j.To))
	case j.Back && isResumed:
		// The change may be finished already, because the last steps of a rollback come after that.
	case j.Back && !j.Finished.IsZero():
		return nil, exit.Wrap(nothingToRollBack(fmt.Sprintf("the change from %s to %s was taken back already", j.From, j.To))).
			WithRemedy(fmt.Sprintf("write `kubernetes = %q` into the file. `slipway doctor` says whether anything is left to do", j.From))
	case !j.Unfinished() && was != j.To:
		return nil, nothingToRollBack(fmt.Sprintf("the cluster runs %s, and the last change was from %s to %s", was, j.From, j.To))
	}
	j.Back, j.Finished = true, time.Time{}
	return &j, nil
}
