package upgrade

import (
	"fmt"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// guardFlags refuses component flags in the declaration that the new version does not know.
func guardFlags(f *fleet.Fleet) error {
	refused, err := preflight.RefusedFlags(f.Cluster)
	if err != nil {
		return err
	}
	for i := range refused {
		refused[i].Detail += " slipway export writes the cluster's file, in which flags can be changed, and slipway apply takes it from there."
	}
	return f.Cluster.Refuse(refused...)
}

// guardVersionSkew refuses a version that the cluster cannot be upgraded to in one step.
func guardVersionSkew(from, to string) error {
	known := kubeversion.Known()
	if err := known.Check(to); err != nil {
		return exit.New(exit.Input, strings.TrimSuffix(err.Error(), "."),
			"slipway upgrade plan shows what is possible from here")
	}
	if preflight.UpgradeObstacle(from, to) == "" {
		return nil
	}
	if kubeversion.Older(to, from) {
		return exit.New(exit.Input,
			fmt.Sprintf("the cluster runs %s, and does not go back to %s: what is stored may be in a form that the older does not know", from, to),
			"slipway upgrade plan shows what is possible from here")
	}
	remedy := "this slipway does not know the version between: use an older one first"
	if next, ok := known.Next(from); ok {
		remedy = "slipway upgrade apply " + next.Newest + " first, on all machines, and then go on"
	}
	return exit.New(exit.Input, fmt.Sprintf("a cluster goes up one minor version at a time: it runs %s, and %s is too far",
		from, to),
		remedy)
}

// chooseTarget sets u.change to the unfinished upgrade, or else to a new one to the version to, and gives the fleet's
// cluster the target version. u.change stays nil if there is nothing to upgrade.
func (u *Upgrade) chooseTarget(to string) error {
	j, err := u.readJournal()
	if err != nil {
		return err
	}
	from := u.fleet.Cluster.Kubernetes
	switch c := u.declared; {
	case c != nil && to != "" && to != c.To:
		return exit.New(exit.Input, c.String(), "finish it first: slipway upgrade plan shows what is left of it")
	case c != nil:
		u.change = &journal.VersionChange{From: c.From, To: c.To, Begun: c.Begun, Snapshot: c.Snapshot}
		if j.From == c.From && j.To == c.To && j.Begun.Equal(c.Begun) {
			u.change.Forms = j.Forms
		}
	case j.Unfinished() && !u.openForJoining && (to == "" || to == j.To):
		u.change = &j
	case j.Unfinished() && !u.openForJoining && from != j.From:
		return exit.New(exit.Input, fmt.Sprintf("a change from %s to %s is unfinished", j.From, j.To),
			"finish it first: slipway upgrade apply "+j.To)
	case to == "" || to == from:
		return nil
	default:
		if err := guardVersionSkew(from, to); err != nil {
			return err
		}
		u.change = &journal.VersionChange{From: from, To: to}
	}
	u.useTargetVersion()
	if u.change.Unfinished() { // a check could fail on what this command is about to repair
		return nil
	}
	return guardFlags(u.fleet)
}

// useTargetVersion replaces the fleet's cluster by a copy that has the upgrade's target version.
func (u *Upgrade) useTargetVersion() {
	c := *u.fleet.Cluster
	c.Kubernetes = u.change.To
	u.fleet.Cluster = &c
}
