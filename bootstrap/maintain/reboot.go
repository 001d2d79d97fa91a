package maintain

import (
	"cmp"
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// Reboot says when a machine is rebooted after the command.
type Reboot string

// The values of the flag --reboot.
const (
	IfRequired Reboot = "if-required" // if its distribution says so
	Always     Reboot = "always"
	Never      Reboot = "never"
)

// rebootIfDue reboots m if the task wants that, and waits for the new boot. A machine that has rebooted since the
// command began is not rebooted again.
func (t *task) rebootIfDue(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	f, result := t.fleet, t.results[m.Node.Name]
	a, _ := t.absence(m)
	s, err := waitUp(ctx, f, m, node.MaintenanceRequest{Job: a.Work.Job, RebootReason: t.Reboot == IfRequired}, sink)
	if err != nil {
		return err
	}
	switch {
	case s.Scheduled && t.Reboot == Never: // it could go down while other machines are out
		return exit.New(exit.Machine, "a shutdown of the machine is scheduled, and --reboot is never",
			"let it happen, or run shutdown -c on the machine. Then run this again")
	case s.Scheduled:
		result.Reason = "a shutdown was scheduled"
	case s.Boot != cmp.Or(s.JobBoot, a.Work.Boot):
		result.Rebooted = true
		return nil
	case t.Reboot == Always:
	case t.Reboot == IfRequired && s.RebootReason != "":
		result.Reason = sanitize.Line(s.RebootReason)
	default:
		return nil
	}
	// The command may have taken an hour, so the quorum and the handover may be out of date.
	again := disruptionOf(f, m)
	again.Drain = disruption.NoDrain
	if err := again.Out(ctx, sink); err != nil {
		return err
	}
	err = reboot(ctx, f, m, s.Boot, sink)
	result.Rebooted = err == nil
	return err
}

// reboot ends that boot of m, and waits until the machine answers from another.
func reboot(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, boot string, sink event.Sink) error {
	request := node.RebootRequest{Boot: boot, EndAPIServer: m.Node.Role == config.ControlPlane && isDispensable(f, m)}
	var refusal error // a shutdown may also kill the request, so it counts only if the machine stays up
	err := await(ctx, sink, bootTimeout(f), "the machine has started again", func(ctx context.Context) error {
		s, err := m.Agent.MaintenanceStatus(ctx, node.MaintenanceRequest{})
		switch {
		case err != nil:
			return err
		case s.Boot != boot:
			return nil
		case s.ShuttingDown:
			return errShuttingDown
		case refusal != nil:
			return permanent{exit.Wrap(refusal).WithRemedy("reboot it by hand, and run this again")}
		}
		if err := m.Agent.Reboot(ctx, request); err != nil && !fleet.IsUnreachable(err) {
			refusal = err
		}
		return errors.New("it was asked to reboot")
	})
	return explainSilence(f, m, err)
}
