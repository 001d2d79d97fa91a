package apply

import (
	"fmt"

	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// aim finds out which change of version this run makes, or goes on with. It objects to a version that the cluster cannot go to from the one
// that it has, and to any but its own while a change is unfinished.
func (r *Apply) aim(was string) ([]config.Objection, error) {
	var j journal.VersionChange
	if _, err := r.fleet.Dir.Get(journal.VersionChangeFile, &j); err != nil {
		return nil, err
	}
	if r.options.Rollback {
		return nil, r.takeBack(&j, was)
	}
	now := r.fleet.Cluster.Kubernetes
	at := config.Objection{At: r.fleet.Cluster.Places.Kubernetes, Summary: "Changed version"}
	switch {
	case j.Unfinished() && j.Back:
		at.Detail = fmt.Sprintf("The change from %s to %s is being taken back, and that is unfinished: slipway rollback finishes it.", j.From, j.To)
	case j.Unfinished() && now == j.From:
		at.Detail = fmt.Sprintf("A change from %s to %s is unfinished, and the file says %s. Write kubernetes = %q and apply, which finishes it, or take it back with slipway rollback.", j.From, j.To, now, j.To)
	case j.Unfinished() && now != j.To:
		at.Detail = fmt.Sprintf("A change from %s to %s is unfinished, and the file says %s. Write kubernetes = %q and apply, which finishes it.", j.From, j.To, now, j.To)
	case j.Unfinished():
		r.change = &j
	case was == "" || was == now:
	case r.options.TakeOver && kubeversion.SameMinor(was, now): // was may be from a takeover that never began: guardVersion decides
		r.change = &journal.VersionChange{From: was, To: now}
	default:
		if at.Detail = preflight.UpgradeObstacle(was, now); at.Detail == "" {
			r.change = &journal.VersionChange{From: was, To: now}
		}
	}
	if at.Detail != "" {
		return []config.Objection{at}, nil
	}
	return nil, nil
}

// guardVersion applies the rules for the version that depend on what the machines run.
func (r *Apply) guardVersion() error {
	at := config.Objection{At: r.fleet.Cluster.Places.Kubernetes}
	known := kubeversion.Known()
	minor, _ := known.Find(r.fleet.Cluster.Kubernetes)
	switch {
	case r.options.TakeOver && r.change != nil && !(r.takingOver && takeover.Starting(r.fleet)) && kubeversion.Older(r.change.To, r.change.From):
		at.Summary, at.Detail = "Changed version", preflight.UpgradeObstacle(r.change.From, r.change.To)
	case r.takingOver && r.change != nil && !takeover.Starting(r.fleet) && !kubeversion.SameMinor(r.change.From, r.change.To):
		at.Summary = "Changed version"
		at.Detail = fmt.Sprintf("The takeover is unfinished. Write kubernetes = %q and apply, which finishes it. Upgrade afterwards.", r.change.From)
	case r.takingOver:
		r.change = nil // the takeover replaces every program anyway, and takeover.Guard checks the version
		return nil
	case minor.EndOfLife && r.fleet.Bare():
		at.Summary = "End of life"
		at.Detail = fmt.Sprintf("Kubernetes %s gets no more security fixes, so Slipway creates no new cluster of it. Write kubernetes = %q.", minor.Name(), known.Default())
	default:
		return nil
	}
	return r.fleet.Cluster.Refuse(at)
}
