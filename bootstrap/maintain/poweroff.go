package maintain

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// refusalTime is how long a machine without a BMC counts as shutting down while it refuses connections. systemd gives
// each unit 90 seconds to stop. A forwarded port is refused for ever.
const refusalTime = 2 * time.Minute

// planMachines returns the steps that shut down the workers, then the other machines, and then the one that this
// process runs on. There is at least one.
func (s *shutdown) planMachines(out *StopPlan) []plan.Step {
	f := s.fleet
	local, rest := partition(f.Machines, func(m *fleet.Machine) bool { return isOwnBoot(s.boots[m.Node.Name]) })
	workers, others := partition(rest, func(m *fleet.Machine) bool { return m.Node.Role == config.Worker })
	if len(local) > 0 {
		out.Notes = append(out.Notes, "Slipway runs on "+local[0].Node.Name+", which therefore comes last.")
	}
	newStep := func(name string, machines []*fleet.Machine, run func(context.Context) error) []plan.Step {
		return step.If(len(machines) > 0, step.New(name, "shut down", run, fleet.Names(machines)...))
	}
	// The control planes go without the lock, which could not be released afterwards.
	return slices.Concat(
		newStep("stop-workers", workers, func(ctx context.Context) error { return s.tolerate(ctx, s.powerOffAll(ctx, workers)) }),
		step.Unlocked(slices.Concat(
			newStep("stop-control-planes", others, func(ctx context.Context) error { return s.tolerate(ctx, s.powerOffAll(ctx, others)) }),
			newStep("stop-self", local, func(ctx context.Context) error { return s.askPowerOff(ctx, local[0]) }),
		)),
	)
}

func (s *shutdown) powerOffAll(ctx context.Context, machines []*fleet.Machine) error {
	return s.fleet.RunParallelStageStrict("shutdown", machines, func(m *fleet.Machine, sink event.Sink) error {
		if err := s.waitSilent(ctx, m, sink); err != nil {
			return err
		}
		return waitPowerOff(ctx, s.fleet, m, sink)
	})
}

func (s *shutdown) askPowerOff(ctx context.Context, m *fleet.Machine) error {
	return m.Agent.Reboot(ctx, node.RebootRequest{Boot: s.boots[m.Node.Name], PowerOff: true, KeepPods: s.podsEnded})
}

// waitSilent shuts m down, and waits until nothing answers at its address.
func (s *shutdown) waitSilent(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	var asked time.Time
	var refusal error // a shutdown may also kill the request, so it counts only if the machine stays up
	return await(ctx, sink, s.fleet.WaitTimeout(), "the machine has shut down", func(ctx context.Context) error {
		status, err := m.Agent.MaintenanceStatus(ctx, node.MaintenanceRequest{})
		switch {
		case err != nil && asked.IsZero(): // the path to it may have failed
			return err
		case errors.Is(err, syscall.ECONNREFUSED) && !hasBMC(s.fleet, m) && time.Since(asked) < refusalTime:
			return errors.New("sshd has stopped, and the kernel still runs")
		case isSilence(err):
			return nil
		case err != nil:
			return err
		case status.Boot != s.boots[m.Node.Name]:
			return permanent{exit.New(exit.Machine, "it has started again", "run this again")}
		case status.ShuttingDown:
			asked = time.Now()
			return errShuttingDown
		case refusal != nil:
			return permanent{refusal}
		}
		asked = time.Now()
		if err := s.askPowerOff(ctx, m); err != nil && !fleet.IsUnreachable(err) {
			refusal = err
		}
		return errors.New("it was asked to shut down")
	})
}

// isSilence reports whether err is from a new connection that got no answer. A connection that breaks proves nothing.
func isSilence(err error) bool {
	e, is := errors.AsType[*host.UnreachableError](err)
	return is && e.Phase == host.PhaseConnect
}

// waitPowerOff waits until m's BMC reports that it is off, if it has one. It only warns of a BMC that never answers.
func waitPowerOff(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	if !hasBMC(f, m) {
		return nil
	}
	b, err := fleet.ReadBMCLogin(m.Node)
	if err == nil {
		var on error // a later failure to read does not disprove it
		stillOn := await(ctx, sink, f.WaitTimeout(), "its BMC reports that it is off", func(ctx context.Context) error {
			var seen bmc.Machine
			if seen, err = b.Read(ctx); err == nil {
				if seen.Power == bmc.Off {
					return nil
				}
				on = fmt.Errorf("it reports %s", seen.Power)
			}
			return on
		})
		if stillOn != nil {
			return stillOn
		}
	}
	if err != nil {
		fleet.Warn(sink, "it is silent, but its BMC does not say that it is off: "+err.Error())
	}
	return ctx.Err()
}
