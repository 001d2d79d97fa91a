package revoke

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
)

// balancerDelay is how long load balancers need to see that an API server is ready again.
const balancerDelay = 3 * time.Second

// RestartAPIServers restarts the API servers one at a time, under the cluster's lock. That ends the watches, logs, exec
// sessions and port forwards that began before a revocation. An API server stops only while another one is ready, if
// the cluster has others. It returns the names of the control planes that it has restarted and of those that it cannot
// reach. On a cluster that was made by hand, it reaches only the machine that it runs on.
func RestartAPIServers(ctx context.Context, f *fleet.Fleet) (restarted, left []string, err error) {
	if f.Certs == nil {
		if err := connect(ctx, f); err != nil {
			return nil, nil, err
		}
	}
	err = lock.WithCluster(ctx, f, "certs revoke", func(ctx context.Context) error {
		for _, m := range f.ControlPlanes() {
			if m.Host == nil || m.IsRemote() {
				continue
			}
			err := f.RunParallelStage("restart", []*fleet.Machine{m}, func(m *fleet.Machine, sink event.Sink) error {
				return restart(ctx, f, m, sink)
			})
			if err != nil {
				return err
			}
			restarted = append(restarted, m.Node.Name)
		}
		return nil
	})
	left = slices.DeleteFunc(fleet.Names(f.ControlPlanes()), func(name string) bool { return slices.Contains(restarted, name) })
	return restarted, left, err
}

func restart(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	err := wait.Wait(ctx, sink, wait.Condition{Name: "another API server is ready", Node: m.Node.Name,
		Test: func(ctx context.Context) error { return checkOtherReady(ctx, f, m) }})
	if err != nil {
		return err
	}
	if err := m.Agent.RestartAPIServer(ctx, sink); err != nil {
		return err
	}
	if err := wait.Wait(ctx, sink, m.ReadyConditions()...); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(balancerDelay):
		return nil
	}
}

// checkOtherReady returns nil if the API server of a control plane other than m is ready, or if there is no other.
func checkOtherReady(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	var reasons []error
	for _, other := range f.ControlPlanes() {
		if other == m {
			continue
		}
		err := other.CheckAPIReady(ctx)
		if err == nil {
			return nil
		}
		reasons = append(reasons, fleet.NodeError(other.Node.Name, err))
	}
	return errors.Join(reasons...)
}
