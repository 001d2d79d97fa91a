package upgrade

import (
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// Describe returns what an upgrade to the version to changes on this machine, and which commands must follow on other
// machines. If to is "", it plans the rest of an unfinished upgrade. It refuses what [Apply] would refuse, and
// changes nothing.
func (u *Upgrade) Describe(ctx context.Context, to string) (p *plan.Plan, err error) {
	if err := operation.Upgrade.Admit(ctx, u.via); err != nil {
		return nil, err
	}
	if err := u.findChange(ctx, to); err != nil {
		return nil, err
	}
	p = &plan.Plan{Format: plan.FormatVersion, Cluster: u.via.Cluster.Name, ID: u.via.Certs.ClusterID(),
		Kubernetes: u.via.Cluster.Kubernetes}
	p.Spec = u.via.Certs.KeyedDigest(u.via.Cluster.Digest())
	m := u.via.Machines[0]
	p.Nodes = []plan.Node{{Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String()}}
	if u.change == nil {
		return p, nil
	}
	u.leads = !u.hasBegunElsewhere()
	makePlan := u.plan
	if !u.change.Begun.IsZero() { // what is left must be shown in any case
		makePlan = u.planUnchecked
	}
	var here Plan
	if err := makePlan(ctx, &here); err != nil {
		return nil, err
	}
	p.From, p.Risks, p.Warnings = u.change.From, here.Risks, append(here.Warnings, plan.Texts(here.Risks)...)
	p.Nodes[0].Changes, p.Rehearsal = u.changes, u.rehearsal
	isDone := len(u.changes) == 0 && !u.change.Begun.IsZero()
	p.Steps = step.If(!isDone, here.Steps)
	return p, u.addRest(ctx, p)
}

// addRest adds to p the changes of objects, and the commands that must follow on other machines.
func (u *Upgrade) addRest(ctx context.Context, p *plan.Plan) error {
	client := u.via.API()
	left, err := listOutdated(ctx, u.via, client, u.change.To)
	if err != nil {
		return err
	}
	objects, err := u.allObjects(ctx, u.desired, client)
	if err != nil {
		return err
	}
	changes, err := client.Diff(ctx, objects)
	if err != nil {
		return err
	}
	install.AddObjectChanges(p, changes)
	add := func(name, does string, nodes ...string) {
		p.Steps = append(p.Steps, step.New(name, does, nil, nodes...)...)
	}
	for _, name := range left.ControlPlanes {
		if name != u.via.LocalNode {
			add("control-planes", "there: `slipway upgrade node`", name)
		}
	}
	for _, name := range left.Workers {
		add("workers", "there: `slipway upgrade node`, which drains it, changes it and lets pods come back", name)
	}
	text := fmt.Sprintf("%d of the cluster's objects", len(changes))
	if len(left.Workers) > 0 || len(left.ControlPlanes) == 0 {
		text = "on any control plane: `slipway upgrade finish`: " + text
	}
	add("addons", text)
	plan.SummarizePrograms(p)
	operation.Estimate(u.via.Dir, p.Steps)
	return nil
}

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

// ListVersions returns the newer versions: the latest patch of each minor version that is no preview, and each known
// version for which a bundle is found. It changes nothing.
func (u *Upgrade) ListVersions(ctx context.Context) (list Versions, err error) {
	if err := operation.Upgrade.Admit(ctx, u.via); err != nil {
		return list, err
	}
	if err := u.refresh(ctx); err != nil {
		return list, err
	}
	j := u.via.Dir.State().VersionChange()
	list.From = u.via.Cluster.Kubernetes
	switch {
	case u.declared != nil:
		list.From, list.UnderWay = u.declared.From, u.declared.To
	case j.Unfinished() && !u.openForJoining:
		list.From, list.UnderWay = j.From, j.To
	}
	bundles, err := bundle.List(".", u.via.Binaries.Path, runtime.GOARCH)
	if err != nil {
		return list, err
	}
	versions := slices.Concat(kubeversion.Known().Released().Newest(), slices.Collect(maps.Keys(bundles)))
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

// guardFlags refuses component flags in the declaration that the new version does not know.
func guardFlags(via *reach.Reach) error {
	refused, err := preflight.RefusedFlags(via.Cluster)
	if err != nil {
		return err
	}
	for i := range refused {
		refused[i].Detail += " `slipway export` writes the cluster's file, in which flags can be changed, and `slipway apply` takes it from there."
	}
	return via.Cluster.Refuse(refused...)
}

// guardVersionSkew refuses a version that the cluster cannot be upgraded to in one step.
func guardVersionSkew(from, to string) error {
	known := kubeversion.Known()
	if err := known.Check(to); err != nil {
		return exit.New(exit.Input, strings.TrimSuffix(err.Error(), "."),
			"`slipway upgrade plan` shows what is possible from here")
	}
	if preflight.UpgradeObstacle(from, to) == "" {
		return nil
	}
	if kubeversion.Older(to, from) {
		return exit.New(exit.Input,
			fmt.Sprintf("the cluster runs %s, and does not go back to %s: what is stored may be in a form that the older does not know", from, to),
			"`slipway upgrade plan` shows what is possible from here")
	}
	remedy := "this slipway does not know the version between: use an older one first"
	if next, ok := known.Next(from); ok {
		remedy = "`slipway upgrade apply " + next.Newest + "` first, on all machines, and then go on"
	}
	return exit.New(exit.Input, fmt.Sprintf("a cluster goes up one minor version at a time: it runs %s, and %s is too far",
		from, to),
		remedy)
}

// chooseTarget sets u.change to the unfinished upgrade, or else to a new one to the version to, and gives the reach's
// cluster the target version. u.change stays nil if there is nothing to upgrade.
func (u *Upgrade) chooseTarget(to string) error {
	j := u.via.Dir.State().VersionChange()
	from := u.via.Cluster.Kubernetes
	switch c := u.declared; {
	case c != nil && to != "" && to != c.To:
		return exit.New(exit.Input, c.String(), "finish it first: `slipway upgrade plan` shows what is left of it")
	case c != nil:
		u.change = &statedir.VersionChange{From: c.From, To: c.To, Begun: c.Begun, Snapshot: c.Snapshot}
		if j.From == c.From && j.To == c.To && j.Begun.Equal(c.Begun) {
			u.change.Forms = j.Forms
		}
	case j.Unfinished() && !u.openForJoining && (to == "" || to == j.To):
		u.change = &j
	case j.Unfinished() && !u.openForJoining && from != j.From:
		return exit.New(exit.Input, fmt.Sprintf("a change from %s to %s is unfinished", j.From, j.To),
			"finish it first: `slipway upgrade apply "+j.To+"`")
	case to == "" || to == from:
		return nil
	default:
		if err := guardVersionSkew(from, to); err != nil {
			return err
		}
		u.change = &statedir.VersionChange{From: from, To: to}
	}
	u.useTargetVersion()
	if u.change.Unfinished() { // a check could fail on what this command is about to repair
		return nil
	}
	return guardFlags(u.via)
}

// useTargetVersion replaces the reach's cluster by a copy that has the upgrade's target version.
func (u *Upgrade) useTargetVersion() {
	c := *u.via.Cluster
	c.Kubernetes = u.change.To
	u.closes = c.Firewall.Restrict == config.RestrictedLater
	if u.alone { // there is no machine to wait for
		restrict(&c)
	}
	u.via.Cluster = &c
}
