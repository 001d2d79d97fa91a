package membership

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
)

// RemoveDeadSteps returns a step for each member that will never vote again: its control plane has left the file and it
// does not vote, or it has lost its data. These steps come first, because each such member counts against the quorum.
func (c *Changes) RemoveDeadSteps() []plan.Step {
	return c.steps(kindRemove, "members", c.removeMember)
}

// JoinSteps returns a step for each control plane that joins etcd. The load balancers must know it by then.
// in.Members must be c.Entries.
func (c *Changes) JoinSteps(in *components.Input) []plan.Step {
	return c.steps(kindJoin, "join", func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
		return c.joinMember(ctx, in, m, sink)
	})
}

func (c *Changes) steps(
	kind changeKind, name string, do func(context.Context, *fleet.Machine, event.Sink) error,
) (steps []plan.Step) {
	for _, change := range c.order(c.fleet.ControlPlanes()) {
		if change.kind == kind {
			steps = append(steps, step.OnMachines(c.fleet, name, change.String(), []*fleet.Machine{change.machine}, do)...)
		}
	}
	return steps
}

// Steps returns the steps that take the nodes in r.Gone out of the cluster and clean their machines. Control planes
// leave last and one at a time. A machine that does not answer stays recorded, and a later apply cleans it.
// Each step first calls guard, which may refuse.
func (r *Removal) Steps(guard func(context.Context) error) (steps []plan.Step) {
	add := func(does string, machines ...*fleet.Machine) {
		steps = append(steps, step.New("remove", does, func(ctx context.Context) error {
			if err := guard(ctx); err != nil {
				return err
			}
			return r.removeAll(ctx, machines)
		}, fleet.Names(machines)...)...)
	}
	others, planes := removalOrder(slices.DeleteFunc(slices.Clone(r.Gone), func(m *fleet.Machine) bool {
		return m.FormerClusterID != "" && m.Host == nil // it has left, and cannot be cleaned now
	}))
	if len(others) > 0 {
		add("drained, deleted from the cluster, cleaned", others...)
	}
	changes := r.members.order(r.fleet.ControlPlanes())
	for _, m := range planes {
		does := "deleted from the cluster, and cleaned if it answers"
		if i := slices.IndexFunc(changes, func(c memberChange) bool {
			return c.kind == kindLeave && c.machine == m
		}); i >= 0 {
			does = changes[i].String()
		}
		add(does, m)
	}
	return steps
}
