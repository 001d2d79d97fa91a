package upgrade

import (
	"context"
	"maps"
	"runtime"
	"slices"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// Versions lists the Kubernetes versions that are newer than the cluster's, oldest first.
type Versions struct {
	From     string    `json:"from"` // the version that the upgrade starts from
	Versions []Version `json:"versions"`
	UnderWay string    `json:"underWay,omitempty"` // target of an unfinished upgrade, which blocks all others
}

// Version is a Kubernetes version that the cluster can be upgraded to, directly or through another one.
type Version struct {
	Version string `json:"version"`
	After   string `json:"after,omitempty"`  // the version to upgrade to first; "" if one step is enough
	Bundle  string `json:"bundle,omitempty"` // path of its bundle; "" if none was found
}

// CanUpgrade reports whether an upgrade is unfinished, or one of the versions can be reached directly.
func (vs Versions) CanUpgrade() bool {
	return vs.UnderWay != "" || slices.ContainsFunc(vs.Versions, func(v Version) bool { return v.After == "" })
}

// ListVersions returns the newer versions: the latest patch of each known minor version, and each supported version for
// which a bundle is found. It changes nothing.
func (u *Upgrade) ListVersions(ctx context.Context) (list Versions, err error) {
	if err := operation.Upgrade.Admit(u.fleet); err != nil {
		return list, err
	}
	if _, err := u.refresh(ctx); err != nil {
		return list, err
	}
	j, err := u.readJournal()
	if err != nil {
		return list, err
	}
	list.From = u.fleet.Cluster.Kubernetes
	switch {
	case u.declared != nil:
		list.From, list.UnderWay = u.declared.From, u.declared.To
	case j.Unfinished() && !u.openForJoining:
		list.From, list.UnderWay = j.From, j.To
	}
	bundles, err := bundle.List(".", u.fleet.Binaries.Path, runtime.GOARCH)
	if err != nil {
		return list, err
	}
	versions := slices.Concat(kubeversion.Known().Newest(), slices.Collect(maps.Keys(bundles)))
	slices.SortFunc(versions, kubeversion.Compare)
	for _, v := range slices.Compact(versions) {
		if !kubeversion.Older(list.From, v) || !kubeversion.Known().Accepts(v) {
			continue
		}
		next := Version{Version: v, Bundle: bundles[v]}
		if preflight.UpgradeObstacle(list.From, v) != "" {
			for _, w := range list.Versions {
				if !kubeversion.SameMinor(w.Version, v) {
					next.After = w.Version // the newest of the minor version before it
				}
			}
		}
		list.Versions = append(list.Versions, next)
	}
	return list, nil
}
