package rollout

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
)

// FindOutage sets Down if the cluster has served and no API server answers for some time. It needs the facts of the
// control planes. The error is that of ctx.
func FindOutage(ctx context.Context, r *Rollout) error {
	if r.Down = nil; fleet.HasServed(r.Fleet) {
		r.Down = fleet.Outage(ctx, func(ctx context.Context) error {
			_, err := r.AnyAPI(ctx)
			return err
		})
	}
	return ctx.Err()
}

// FindIdle finds the control planes and balancers with changes that do not serve. Only these are changed at once.
// Call it before AddStages and RollOut. The error is that of ctx.
func FindIdle(ctx context.Context, r *Rollout) error {
	_, others := splitWorkers(fleet.Changed(r.Machines))
	others = slices.DeleteFunc(others, r.Joins)
	var mu sync.Mutex
	serving := map[*fleet.Machine]bool{}
	err := fleet.Each(others, func(m *fleet.Machine) error {
		test := func(ctx context.Context) error {
			if serves(ctx, r, m) {
				return nil
			}
			return errors.New("it does not serve")
		}
		err := test(ctx)
		if err != nil && r.Down == nil && m.Facts.Cluster != "" { // with Down, FindOutage has waited already
			err = fleet.Outage(ctx, test)
		}
		mu.Lock()
		defer mu.Unlock()
		serving[m] = err == nil
		return ctx.Err()
	})
	r.idle = slices.DeleteFunc(others, func(m *fleet.Machine) bool { return serving[m] })
	return err
}

// serves reports whether clients may depend on a control plane or balancer at this moment.
func serves(ctx context.Context, r *Rollout, m *fleet.Machine) bool {
	if m.Node.Role == config.LoadBalancer {
		return m.Facts.Cluster != "" && (r.Down == nil || r.AnyServes(ctx))
	}
	return m.Serves(ctx)
}

// StartControlPlanes ends an outage: it changes the control planes and balancers among machines, and waits until
// they are ready. It returns the other machines, which are for RollOut.
func StartControlPlanes(ctx context.Context, r *Rollout, machines []*fleet.Machine) ([]*fleet.Machine, error) {
	rest, first := splitWorkers(machines)
	for _, m := range first {
		if r.Joins(m) {
			rest = append(rest, m)
		}
	}
	first = slices.DeleteFunc(first, r.Joins)
	if err := install.Send(ctx, r.Fleet, first); err != nil {
		return nil, err
	}
	if err := r.rollOthers(ctx, first); err != nil {
		return nil, err
	}
	var ready []wait.Condition
	for _, m := range slices.DeleteFunc(r.ControlPlanes(), r.Joins) {
		ready = append(ready, m.ReadyConditions()...)
	}
	now := make(chan struct{})
	close(now)
	if err := install.WaitStage(ctx, r.Fleet, "control-plane", now, ready...); err != nil {
		return nil, err
	}
	r.Down = nil
	return rest, nil
}
