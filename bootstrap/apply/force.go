package apply

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// A thief with rights in the API can make every request and every gate fail. A rotation with --force needs only the
// machines.

// observeNodes reads the Nodes. A forced rotation drains no worker only because its Node shows another version.
func (a *Apply) observeNodes(ctx context.Context) (err error) {
	f := a.fleet
	a.nodes, err = rollout.ObserveNodes(ctx, f)
	for _, m := range f.Machines {
		if f.Force && !slices.ContainsFunc(m.Changes, func(c node.Change) bool { return c.ID.Kind() == node.KindBinary }) {
			a.nodes.OtherVersion = slices.DeleteFunc(a.nodes.OtherVersion, func(name string) bool { return name == m.Node.Name })
		}
	}
	return fleet.Overrule(ctx, f, err)
}

// compareObjects calls [Apply.compareAPI]. A forced rotation leaves the cluster's objects alone if that fails, or if it
// finds a change that needs the operator's consent.
func (a *Apply) compareObjects(ctx context.Context, p *plan.Plan) error {
	err := a.compareAPI(ctx, p)
	if risks := apiRisks(a, p); err == nil && a.fleet.Force && len(risks) > 0 {
		err = errors.New(strings.Join(plan.Texts(risks), "; "))
	}
	if err == nil {
		return nil
	}
	if err := fleet.Overrule(ctx, a.fleet, err); err != nil {
		return err
	}
	a.leavesObjects, a.network, a.policyRisks, p.Objects = true, nil, nil, nil
	p.Warnings = append(p.Warnings, "the cluster's objects are left as they are. Afterwards, run slipway apply")
	return nil
}

// overrulable returns steps whose errors are judged by [fleet.Overrule]. They must not change keys or machines.
func (a *Apply) overrulable(steps []plan.Step) []plan.Step {
	steps = slices.Clone(steps)
	for i, s := range steps {
		steps[i].Run = func(ctx context.Context) error { return fleet.Overrule(ctx, a.fleet, s.Run(ctx)) }
	}
	return steps
}
