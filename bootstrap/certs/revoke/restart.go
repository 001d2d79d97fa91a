package revoke

import (
	"context"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/plan"
)

// balancerDelay is how long load balancers need to see that an API server is ready again.
const balancerDelay = 3 * time.Second

// restartSteps returns a step for each API server that this command reaches. Restarting it ends the watches, logs, exec
// sessions and port forwards that began before a revocation. It stops only while another one is ready, if the cluster
// has others. With f.BreakLock that wait may fail. restarted gets the name of each control plane that is done.
func restartSteps(f *fleet.Fleet, restarted func(string)) (steps []plan.Step) {
	for _, m := range f.ControlPlanes() {
		if m.Host == nil || m.IsRemote() {
			continue
		}
		steps = append(steps, step.OnMachines(f, "restart", "its API server restarts, which ends open streams", []*fleet.Machine{m},
			func(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
				err := restart(ctx, f, m, sink)
				if err == nil {
					restarted(m.Node.Name)
				}
				return err
			})...)
	}
	return steps
}

// restart has no gate, because a thief can make the checks of one fail.
func restart(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	d := &disruption.Disruption{Fleet: f, Machine: m, Stops: disruption.APIServer, NoGate: true,
		Do: func(ctx context.Context) error { return restartAPIServer(ctx, f, m, sink) }}
	d.Overrule = func(err error) error {
		if !f.BreakLock {
			return exit.Wrap(err).WithRemedy("to restart the only API server that is ready: " +
				f.CommandLine("certs revoke --restart-only --break-lock"))
		}
		fleet.Warn(sink, err.Error()) // in a cluster made by hand, a thief can declare control planes that do not exist
		return nil
	}
	return d.Run(ctx, sink)
}

func restartAPIServer(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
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

// EndGrants returns the part of a rotation that revokes the certificates of all people, and restarts the API servers,
// which then have no stream of theirs. It denies no name, and does nothing if the list has no grant.
func EndGrants() operation.Operation[*operation.Plan] {
	return operation.New(operation.Rotate, func(ctx context.Context, f *fleet.Fleet, p *operation.Plan) error {
		if err := connect(ctx, f); err != nil {
			return err
		}
		if len(f.Certs.Access.Grants) == 0 { // revoked ones count, because their streams may be open
			return nil
		}
		p.Steps = slices.Concat(
			step.New("revoke", "the certificates of all people are revoked", func(ctx context.Context) error {
				f.Certs.Access = f.Certs.Access.RevokeGrants(time.Now())
				if err := fleet.PublishAccessList(ctx, f); err != nil {
					return err
				}
				return saveIfKept(f)
			}),
			restartSteps(f, func(string) {}),
			step.New("trust", "aggregated API servers forget these certificates", func(ctx context.Context) error {
				return fleet.Overrule(ctx, f, dropRevokedCAs(ctx, f))
			}),
		)
		return nil
	})
}
