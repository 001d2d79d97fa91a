package upgrade

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/plan"
)

// Describe returns what an upgrade to the version to changes on this machine, and which commands must follow on other
// machines. If to is "", it plans the rest of an unfinished upgrade. It refuses what [Apply] would refuse, and
// changes nothing.
func (u *Upgrade) Describe(ctx context.Context, to string) (p *plan.Plan, err error) {
	if err := operation.Upgrade.Admit(u.fleet); err != nil {
		return nil, err
	}
	if _, err := u.refresh(ctx); err != nil {
		return nil, err
	}
	if err := u.chooseTarget(to); err != nil {
		return nil, err
	}
	p = &plan.Plan{Format: plan.FormatVersion, Cluster: u.fleet.Cluster.Name, ID: u.fleet.Certs.ClusterID(),
		Kubernetes: u.fleet.Cluster.Kubernetes}
	p.Spec = u.fleet.Certs.KeyedDigest(u.fleet.Cluster.Digest())
	m := u.fleet.Machines[0]
	p.Nodes = []plan.Node{{Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String()}}
	if u.change == nil {
		return p, nil
	}
	p.From = u.change.From
	in, warnings, err := compareSelf(ctx, u.fleet)
	if err != nil {
		return nil, err
	}
	p.Warnings = warnings
	p.Nodes[0].Changes = m.Changes
	if u.change.Begun.IsZero() {
		if err := rollout.RunChecks(ctx, u.fleet, append(u.rollout().Checks(), u.guardSameVersion)...); err != nil {
			return nil, err
		}
	}
	return p, u.addSteps(ctx, in, p)
}

// addSteps adds to p the steps on this machine, and the commands that must follow on other machines.
func (u *Upgrade) addSteps(ctx context.Context, in *components.Input, p *plan.Plan) error {
	client, err := u.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	left, err := listOutdated(ctx, u.fleet, client, u.change.To)
	if err != nil {
		return err
	}
	objects, err := u.allObjects(ctx, in, client)
	if err != nil {
		return err
	}
	changes, err := client.Diff(ctx, objects)
	if err != nil {
		return err
	}
	install.AddObjectChanges(p, changes)
	switch {
	case len(u.fleet.Machines[0].Changes) == 0 && !u.change.Begun.IsZero(): // this machine is done
	case u.declared == nil || u.declared.By == u.fleet.LocalNode:
		p.Steps = u.applySteps(true, new(Progress))
	default:
		p.Steps = u.nodeSteps(new(Progress))
	}
	add := func(name, does string, nodes ...string) {
		p.Steps = append(p.Steps, step.New(name, does, nil, nodes...)...)
	}
	for _, name := range left.ControlPlanes {
		if name != u.fleet.LocalNode {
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
	plan.SummarizePrograms(p)
	operation.Estimate(u.fleet.Dir, p.Steps)
	return nil
}
