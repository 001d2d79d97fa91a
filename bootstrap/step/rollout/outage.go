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

// FindOutage returns why no API server answers, if the cluster has served and none does for some time. Otherwise it
// returns nil. It needs the facts of the control planes.
func FindOutage(ctx context.Context, f *fleet.Fleet) error {
	if !fleet.HasServed(f) {
		return nil
	}
	return fleet.ConfirmOutage(ctx, func(ctx context.Context) error {
		_, err := f.AnyAPI(ctx)
		return err
	})
}

// FindIdle returns the control planes and load balancers among machines that do not serve, apart from those that join.
// down says that [FindOutage] has found an outage. The error is that of ctx.
func (r *Rollout) FindIdle(ctx context.Context, machines []*fleet.Machine, down bool) ([]*fleet.Machine, error) {
	_, others := splitWorkers(machines)
	others = slices.DeleteFunc(others, r.joins)
	var mu sync.Mutex
	serving := map[*fleet.Machine]bool{}
	err := fleet.ForEach(others, func(m *fleet.Machine) error {
		test := func(ctx context.Context) error {
			if r.serves(ctx, m, down) {
				return nil
			}
			return errors.New("it does not serve")
		}
		err := test(ctx)
		if err != nil && !down && m.Facts.Cluster != "" { // in an outage, FindOutage has waited already
			err = fleet.ConfirmOutage(ctx, test)
		}
		mu.Lock()
		defer mu.Unlock()
		serving[m] = err == nil
		return ctx.Err()
	})
	return slices.DeleteFunc(others, func(m *fleet.Machine) bool { return serving[m] }), err
}

// serves reports whether clients may depend on a control plane or load balancer at this moment.
func (r *Rollout) serves(ctx context.Context, m *fleet.Machine, down bool) bool {
	if m.Node.Role == config.LoadBalancer {
		return m.Facts.Cluster != "" && (!down || r.Fleet.AnyServing(ctx))
	}
	return m.IsServing(ctx)
}

// startIdle changes machines at once. Those that have begun to serve since the plan was made follow one by one.
func (r *Rollout) startIdle(ctx context.Context, machines []*fleet.Machine) error {
	var idle, serving []*fleet.Machine
	for _, m := range machines {
		if r.serves(ctx, m, true) {
			serving = append(serving, m)
		} else {
			idle = append(idle, m)
		}
	}
	if err := r.stopIdlePods(ctx, idle); err != nil {
		return err
	}
	if err := install.Converge(ctx, r.Fleet, idle); err != nil {
		return err
	}
	for _, m := range HolderLast(r.Fleet, serving) {
		if err := r.rollStep(m, "").Run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// WaitControlPlanes waits until all control planes are ready, apart from those that join.
func (r *Rollout) WaitControlPlanes(ctx context.Context) error {
	var ready []wait.Condition
	for _, m := range slices.DeleteFunc(r.Fleet.ControlPlanes(), r.joins) {
		ready = append(ready, m.ReadyConditions()...)
	}
	return install.WaitStage(ctx, r.Fleet, "control-plane", ready...)
}
