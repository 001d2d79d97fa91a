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
	if _, err := r.Dir.Get(journal.VersionChangeFile, &j); err != nil {
		return nil, err
	}
	if r.TakeBack {
		return nil, r.takeBack(&j, was)
	}
	now := r.Cluster.Kubernetes
	at := config.Objection{At: r.Cluster.Places.Kubernetes, Summary: "Changed version"}
	switch {
	case j.Unfinished() && j.Back:
		at.Detail = fmt.Sprintf("The change from %s to %s is being taken back, and that is unfinished: slipway rollback finishes it.", j.From, j.To)
	case j.Unfinished() && now == j.From:
		at.Detail = fmt.Sprintf("A change from %s to %s is unfinished, and the file says %s. Write kubernetes = %q and apply, which finishes it, or take it back with slipway rollback.", j.From, j.To, now, j.To)
	case j.Unfinished() && now != j.To:
		at.Detail = fmt.Sprintf("A change from %s to %s is unfinished, and the file says %s. Write kubernetes = %q and apply, which finishes it.", j.From, j.To, now, j.To)
	case j.Unfinished():
		r.Change = &j
	case was == "" || was == now:
	case r.TakeOver && kubeversion.SameMinor(was, now): // was may be from a takeover that never began: guardVersion decides
		r.Change = &journal.VersionChange{From: was, To: now}
	default:
		if at.Detail = preflight.Hop(was, now); at.Detail == "" {
			r.Change = &journal.VersionChange{From: was, To: now}
		}
	}
	if at.Detail != "" {
		return []config.Objection{at}, nil
	}
	return nil, nil
}

// guardVersion applies the rules for the version that depend on what the machines run.
func (r *Apply) guardVersion() error {
	at := config.Objection{At: r.Cluster.Places.Kubernetes}
	known := kubeversion.Known()
	minor, _ := known.Find(r.Cluster.Kubernetes)
	switch {
	case r.TakeOver && r.Change != nil && !takeover.Starting(r.Fleet) && kubeversion.Older(r.Change.To, r.Change.From):
		at.Summary, at.Detail = "Changed version", preflight.Hop(r.Change.From, r.Change.To)
	case r.TakingOver && r.Change != nil && !takeover.Starting(r.Fleet) && !kubeversion.SameMinor(r.Change.From, r.Change.To):
		at.Summary = "Changed version"
		at.Detail = fmt.Sprintf("The takeover is unfinished. Write kubernetes = %q and apply, which finishes it. Upgrade afterwards.", r.Change.From)
	case r.TakingOver:
		r.Change = nil // the takeover replaces every program anyway, and takeover.Guard checks the version
		return nil
	case minor.EndOfLife && r.Bare():
		at.Summary = "End of life"
		at.Detail = fmt.Sprintf("Kubernetes %s gets no more security fixes, so Slipway creates no new cluster of it. Write kubernetes = %q.", minor.Name(), known.Default())
	default:
		return nil
	}
	return r.Cluster.Refuse(at)
}
