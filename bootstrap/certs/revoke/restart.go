package revoke

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
)

// balancerDelay is how long load balancers need to see that an API server is ready again.
const balancerDelay = 3 * time.Second

// RestartAPIServers restarts the API servers one at a time, under the cluster's lock. That ends the watches, logs, exec
// sessions and port forwards that began before a revocation. An API server stops only while another one is ready, if
// the cluster has others. With f.BreakLock that wait may fail. It returns the names of the control planes that it has restarted and
// of those that it cannot reach. On a cluster that was made by hand, it reaches only the machine that it runs on.
func RestartAPIServers(ctx context.Context, f *fleet.Fleet) (restarted, left []string, err error) {
	if f.Certs == nil {
		if err := connect(ctx, f); err != nil {
			return nil, nil, err
		}
	}
	f.LocksOut = true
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
	if err := waitOtherReady(ctx, f, m, sink); err != nil {
		return err
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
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

// waitOtherReady waits for [checkOtherReady]. With f.BreakLock a timeout is a warning: on a cluster that was made by hand,
// a thief can declare control planes that do not exist.
func waitOtherReady(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	within, cancel := f.WithTimeout(ctx)
	defer cancel()
	err := wait.Wait(within, sink, wait.Condition{Name: "another API server is ready", Node: m.Node.Name,
		Test: func(ctx context.Context) error { return checkOtherReady(ctx, f, m) }})
	if err == nil || ctx.Err() != nil {
		return err
	}
	if !f.BreakLock {
		return exit.Wrap(err).WithRemedy("to restart the only API server that is ready: " +
			f.CommandLine("certs revoke --restart-only --break-lock"))
	}
	fleet.Warn(sink, err.Error())
	return nil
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

// EndGrants revokes the certificates of all people, and restarts the API servers, which then have no stream of theirs.
// It denies no name, and does nothing if the list has no grant. It takes the cluster's lock under the name of command.
func EndGrants(ctx context.Context, f *fleet.Fleet, command string) error {
	if err := connect(ctx, f); err != nil {
		return err
	}
	if len(f.Certs.Access.Grants) == 0 { // revoked ones count, because their streams may be open
		return nil
	}
	return lock.WithCluster(ctx, f, command, func(ctx context.Context) error {
		f.Certs.Access = f.Certs.Access.RevokeGrants(time.Now())
		if err := fleet.PublishAccessList(ctx, f); err != nil {
			return err
		}
		if err := saveIfKept(f); err != nil {
			return err
		}
		if _, _, err := RestartAPIServers(ctx, f); err != nil {
			return err
		}
		return fleet.Overrule(ctx, f, dropRevokedCAs(ctx, f))
	})
}
