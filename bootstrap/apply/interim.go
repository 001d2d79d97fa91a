package apply

import (
	"context"
	"reflect"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// compareInterim compares the machines with the interim state, in which the leaving control planes are still known.
// The machines must have been compared with the final state before. It returns the steps that lead from the interim
// state to the final one, once those control planes are clean.
func (a *Apply) compareInterim(ctx context.Context, interim *components.Input, leaving []config.Node) ([]plan.Step, error) {
	f := a.fleet
	final := map[*fleet.Machine]node.State{}
	for _, m := range f.Machines {
		final[m] = m.State
	}
	if err := desired.CompareAll(ctx, f, interim); err != nil {
		return nil, err
	}
	machines := slices.DeleteFunc(slices.Clone(f.Machines), func(m *fleet.Machine) bool {
		return reflect.DeepEqual(m.State, final[m])
	})
	roll := &rollout.Rollout{Fleet: f, Change: a.change}
	return slices.Concat(
		step.New("diff", "the machines are compared again, without "+fleet.JoinNodeNames(leaving),
			func(ctx context.Context) error {
				f.DeclareFormer(nil)
				err := desired.CompareAll(ctx, f, a.desired)
				install.SpareOldImages(f) // the plan has its step already
				return err
			}),
		roll.ControlPlaneSteps(machines, nil, func(m *fleet.Machine) string {
			if a.desired.RunsBalancer(m.Node) {
				return "its load balancer forgets " + fleet.JoinNodeNames(leaving) + " and restarts"
			}
			return "its settings forget " + fleet.JoinNodeNames(leaving)
		}),
		install.ObjectsStep(f, a.desired),
		roll.WorkerSteps(machines, func(m *fleet.Machine) bool { return a.desired.RunsBalancer(m.Node) }),
	), nil
}
