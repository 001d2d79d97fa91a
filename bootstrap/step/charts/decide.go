package charts

import (
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/client/helm"
)

// action is what happens to a release. The values are Helm's commands.
type action string

const (
	keep      action = ""
	install   action = "install"
	upgrade   action = "upgrade"
	rollback  action = "rollback"
	uninstall action = "uninstall"
)

// hookEvent returns the word by which hooks name the action.
func (a action) hookEvent() string {
	if a == uninstall {
		return "delete"
	}
	return string(a)
}

// decide returns what brings a release with that history to its declared state.
//
// A release that has never been deployed is installed again, so that its install hooks run and its claims stay. If the
// file declares the last good revision, a failed or interrupted upgrade is rolled back.
func decide(r *release, history helm.History) action {
	last, good := history.Last(), history.Find(helm.Deployed)
	switch {
	case r.archive == nil && last != nil && last.Info.Status != helm.Uninstalled:
		return uninstall
	case r.archive == nil:
		return keep
	case last == nil || last.Info.Status == helm.Uninstalled || last.Info.Status == helm.Uninstalling,
		good == nil && history.Find(helm.Superseded) == nil:
		return install
	case good == nil || !good.Matches(r.archive, r.values):
		return upgrade
	case good != last:
		return rollback
	}
	return keep
}

// describeForeignWork returns a sentence if changing the release replaces somebody else's work with helm, or "".
func describeForeignWork(r *release, history helm.History) string {
	last := history.Last()
	switch {
	case r.archive == nil || last == nil || !last.IsStandIn() || last.Info.Status == helm.Uninstalled:
		return ""
	case !slices.ContainsFunc(history, func(r *helm.Revision) bool { return !r.IsStandIn() }):
		return fmt.Sprintf("Release %s is adopted. It gets the file's chart and values in place of its own, "+
			"and is uninstalled when its block leaves the file. Make sure that no helm is working on it", r.id())
	}
	return fmt.Sprintf("Somebody has upgraded release %s with helm, or has changed its Secrets. "+
		"The file's chart and values replace theirs. Make sure that no helm is working on it", r.id())
}
