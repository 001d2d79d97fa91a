package upgrade

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/plan"
)

// Versions lists the versions that a cluster can be upgraded to.
type Versions struct {
	From     string    `json:"from"`
	Versions []Version `json:"versions"`
	UnderWay string    `json:"underWay,omitempty"` // version of an unfinished upgrade: then no other is possible
}

// Version is a version newer than the cluster's.
type Version struct {
	Version string `json:"version"`
	After   string `json:"after,omitempty"`  // the version to upgrade to first; "" if one step is enough
	Bundle  string `json:"bundle,omitempty"` // path of its bundle; "" if none was found
}

// Possible reports whether any upgrade is possible in one step.
func (u Versions) Possible() bool {
	return u.UnderWay != "" || slices.ContainsFunc(u.Versions, func(v Version) bool { return v.After == "" })
}

// Possible lists the versions that this cluster can be upgraded to. It changes nothing.
func (r *Upgrade) Possible(ctx context.Context) (u Versions, err error) {
	if _, err := r.refresh(ctx); err != nil {
		return u, err
	}
	j, err := r.journal()
	if err != nil {
		return u, err
	}
	u.From = r.fleet.Cluster.Kubernetes
	switch {
	case r.declared != nil:
		u.From, u.UnderWay = r.declared.From, r.declared.To
	case j.Unfinished() && !r.opened:
		u.From, u.UnderWay = j.From, j.To
	}
	bundles, err := bundle.List(".", r.fleet.Binary.Path)
	if err != nil {
		return u, err
	}
	versions := slices.Concat(kubeversion.Known().Newest(), slices.Collect(maps.Keys(bundles)))
	slices.SortFunc(versions, kubeversion.Compare)
	for _, v := range slices.Compact(versions) {
		if !kubeversion.Older(u.From, v) || !kubeversion.Known().Accepts(v) {
			continue
		}
		next := Version{Version: v, Bundle: bundles[v]}
		if preflight.UpgradeObstacle(u.From, v) != "" {
			for _, w := range u.Versions {
				if !kubeversion.SameMinor(w.Version, v) {
					next.After = w.Version // the newest of the minor version before it
				}
			}
		}
		u.Versions = append(u.Versions, next)
	}
	return u, nil
}

// Plan finds out what an upgrade to that version, or the rest of an unfinished one, changes on this machine, and which commands follow on other
// machines. It refuses what Apply would refuse, and changes nothing.
func (r *Upgrade) Plan(ctx context.Context, to string) (p *plan.Plan, err error) {
	if _, err := r.refresh(ctx); err != nil {
		return nil, err
	}
	if err := r.chooseTarget(to); err != nil {
		return nil, err
	}
	p = &plan.Plan{Format: plan.FormatVersion, Cluster: r.fleet.Cluster.Name, ID: r.fleet.Certs.ClusterID(), Kubernetes: r.fleet.Cluster.Kubernetes}
	p.Spec = r.fleet.Certs.KeyedDigest(r.fleet.Cluster.Digest())
	m := r.fleet.Machines[0]
	p.Nodes = []plan.Node{{Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String()}}
	if r.change == nil {
		return p, nil
	}
	p.From = r.change.From
	in, warnings, err := compareSelf(ctx, r.fleet)
	if err != nil {
		return nil, err
	}
	p.Warnings = warnings
	p.Nodes[0].Changes = m.Changes
	if r.change.Begun.IsZero() {
		if err := rollout.Judge(ctx, r.fleet, append(r.rollout().Guards(), r.guardSameVersion)...); err != nil {
			return nil, err
		}
	}
	return p, r.addSteps(ctx, in, p)
}

// addSteps adds to p what happens here, and which command to run on which machine afterwards.
func (r *Upgrade) addSteps(ctx context.Context, in *components.Input, p *plan.Plan) error {
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	left, err := outdated(ctx, r.fleet, client, r.change.To)
	if err != nil {
		return err
	}
	if err := install.RequireCRDs(ctx, r.fleet, in, client); err != nil {
		return err
	}
	objects, err := r.allObjects(ctx, in, client)
	if err != nil {
		return err
	}
	changes, err := client.Diff(ctx, objects)
	if err != nil {
		return err
	}
	install.AddObjectChanges(p, changes)
	switch {
	case len(r.fleet.Machines[0].Changes) == 0 && !r.change.Begun.IsZero(): // this machine is done
	case r.declared == nil || r.declared.By == r.fleet.LocalNode:
		p.Steps = r.applySteps(true, new(Progress))
	default:
		p.Steps = r.nodeSteps(new(Progress))
	}
	add := func(name, does string, nodes ...string) {
		p.Steps = append(p.Steps, step.New(name, does, nil, nodes...)...)
	}
	for _, name := range left.ControlPlanes {
		if name != r.fleet.LocalNode {
			add("control-planes", "there: slipway upgrade node", name)
		}
	}
	for _, name := range left.Workers {
		add("workers", "there: slipway upgrade node, which drains it, changes it and lets pods come back", name)
	}
	text := fmt.Sprintf("%d of the cluster's objects", len(changes))
	if len(left.Workers) > 0 || len(left.ControlPlanes) == 0 {
		text = "on any control plane: slipway upgrade finish: " + text
	}
	add("addons", text)
	plan.SumUpPrograms(p)
	return step.Estimate(r.fleet.Dir, p.Steps)
}
