package maintain

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/maintenance"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/redact"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
)

// UnknownError says that the command has begun on a machine, and has left no exit code. Only the operator can tell
// whether it may run again: see [Options.Repeat] and [Options.AssumeDone].
type UnknownError struct {
	Node   string
	Output string // path on the machine
}

func (e *UnknownError) Error() string {
	return "it is not known how the command has ended: the machine has rebooted meanwhile, or the command was " +
		"killed. Its output is in " + e.Output + " on the machine"
}

func unknownError(m *reach.Machine, job string) error {
	name := m.Node.Name
	return exit.Wrap(&UnknownError{Node: name, Output: node.JobsDir + "/" + job + "/output"}).WithCode(exit.Input).
		WithRemedy("run this again with `--accept repeat=" + name + "` to repeat the command there, or with `--accept assume-done=" +
			name + "` to go on without that")
}

// newJobID returns an ID that sorts by time.
func newJobID() string {
	return time.Now().UTC().Format("20060102-150405-") + strings.ToLower(rand.Text()[:4])
}

// beginWork notes the task's work on m in the cluster, unless that has begun.
func (t *task) beginWork(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	if a, _ := t.absence(m); a.Work.Task == t.digest {
		return nil
	}
	s, err := waitIdle(ctx, t.via, m, "", sink) // an earlier task's command may still run
	if err != nil {
		return err
	}
	w := maintenance.Work{Task: t.digest, Boot: sanitize.Line(s.Boot)}
	if t.Command != "" {
		w.Job = newJobID()
	}
	return t.updateAbsence(ctx, m, func(a *maintenance.Absence) { a.Work = w })
}

// runCommand runs the operator's command on m unless it has begun, waits for its end, and saves its output. It fails
// unless the exit code is 0.
func (t *task) runCommand(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	a, _ := t.absence(m)
	via, w := t.via, a.Work
	if w.Job == "" { // it counts as done
		return nil
	}
	s, err := waitIdle(ctx, via, m, w.Job, sink)
	if err != nil {
		return err
	}
	if s.JobBoot == "" {
		err := await(ctx, sink, bootTimeout(via), "the command starts", func(ctx context.Context) error {
			err := agent.Do(ctx, m.Agent, call.StartJob, node.JobRequest{ID: w.Job, Command: t.Command})
			if refused, is := errors.AsType[*host.RunError](err); is && refused.Status > 0 {
				return permanent{err}
			}
			return err
		})
		if err != nil {
			return err
		}
		if _, err = waitIdle(ctx, via, m, w.Job, sink); err != nil {
			return err
		}
	}
	if s, err = waitUp(ctx, via, m, node.MaintenanceRequest{Job: w.Job, Output: true}, sink); err != nil {
		return err
	}
	path := filepath.Join(via.Dir.Path(), "maintenance", m.Node.Name, w.Job+".log")
	if err := saveOutput(path, s.Output); err != nil {
		return err
	}
	t.results[m.Node.Name].Output = path
	switch {
	case s.JobBoot == "":
		return exit.New(exit.Machine, "the command has not begun, as on a full disk",
			"`journalctl -u "+node.JobUnitPrefix+w.Job+"` on the machine shows why. Then run this again")
	case s.ExitCode == nil:
		return unknownError(m, w.Job)
	case *s.ExitCode == 0:
		return nil
	}
	name := m.Node.Name
	failed := exit.New(exit.Failed, fmt.Sprintf("the command has ended with exit code %d%s", *s.ExitCode,
		quoteEnd(s.Output)),
		fmt.Sprintf("its output is in %s. The machine stays out. Run this again to repeat the command there, or add "+
			"`--accept assume-done=%s` if you have finished it by hand. To give up: %s", path, name,
			"`slipway node in "+name+"`"))
	return errors.Join(failed, t.updateAbsence(ctx, m, func(a *maintenance.Absence) { a.Work.Failed = true }))
}

// waitIdle waits until m is up and runs no command, and returns its status with that of job. A command may take any
// time.
func waitIdle(
	ctx context.Context, via *reach.Reach, m *reach.Machine, job string, sink event.Sink,
) (node.MaintenanceStatus, error) {
	quiet := event.SinkFunc(func(e event.Event) {
		if e.Kind != event.Done {
			sink.Emit(e)
		}
	})
	for began := time.Now(); ; {
		s, err := waitUp(ctx, via, m, node.MaintenanceRequest{Job: job}, quiet)
		if err != nil || s.Running == "" {
			return s, err
		}
		sink.Emit(event.Event{Kind: event.Waiting, Minor: true, Subject: "the command ends",
			Message: "it runs as " + node.JobUnitPrefix + sanitize.Line(s.Running) + ".service"})
		select {
		case <-ctx.Done():
			return s, fmt.Errorf("the command goes on running on the machine: %w", ctx.Err())
		case <-time.After(min(time.Since(began)/4+200*time.Millisecond, 5*time.Second)):
		}
	}
}

func saveOutput(path string, output []byte) error {
	err := durable.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = durable.WriteFile(path, output, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save the command's output: %w", err)
	}
	return nil
}

// quoteEnd returns the end of output, after a colon. It returns "" if there is no output.
func quoteEnd(output []byte) string {
	if end := redact.Tail(output, 300); end != "" {
		return ": " + end
	}
	return ""
}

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
func (t *task) rebootIfDue(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	via, result := t.via, t.results[m.Node.Name]
	a, _ := t.absence(m)
	s, err := waitUp(ctx, via, m, node.MaintenanceRequest{Job: a.Work.Job, RebootReason: t.Reboot == IfRequired}, sink)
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
	again := disruptionOf(via, m)
	again.Drain = disruption.NoDrain
	if err := again.Out(ctx, sink); err != nil {
		return err
	}
	err = reboot(ctx, via, m, s.Boot, sink)
	result.Rebooted = err == nil
	return err
}

// reboot ends that boot of m, and waits until the machine answers from another.
func reboot(ctx context.Context, via *reach.Reach, m *reach.Machine, boot string, sink event.Sink) error {
	request := node.RebootRequest{Boot: boot, EndAPIServer: m.Node.Role == config.ControlPlane && isDispensable(via, m)}
	var refusal error // a shutdown may also kill the request, so it counts only if the machine stays up
	err := await(ctx, sink, bootTimeout(via), "the machine has started again", func(ctx context.Context) error {
		s, err := agent.Ask(ctx, m.Agent, call.MaintenanceStatus, node.MaintenanceRequest{})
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
		if err := agent.Do(ctx, m.Agent, call.Reboot, request); err != nil && !reach.IsUnreachable(err) {
			refusal = err
		}
		return errors.New("it was asked to reboot")
	})
	return explainSilence(via, m, err)
}
