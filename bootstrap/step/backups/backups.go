// Package backups has the steps that make a backup on a control plane, and that copy the newest one to the state
// directory.
package backups

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/plan"
)

// BeforeDeletionStep returns the step that makes a backup before data is deleted, or none if backups are off. With
// mayFail, a failure is only a warning.
func BeforeDeletionStep(via *reach.Reach, mayFail bool) []plan.Step {
	run := func(ctx context.Context, sink event.Sink) error {
		_, err := create(ctx, via, sink)
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case mayFail:
			event.Warn(sink, "the deletions go ahead without a backup: "+err.Error())
			return nil
		}
		return exit.Wrap(fmt.Errorf("the backup before the deletions failed, so they were not made: %w", err)).WithCode(exit.Failed).
			WithRemedy("fix the cause, and run the same command again. To delete without a backup, add `--accept no-backup`")
	}
	return step.If(via.Cluster.Backup != nil, step.Stage(via, "backup", "a control plane makes a backup, because data is deleted", run))
}

// ClosingStep returns the step that makes a backup after a change that outdates the earlier ones, and copies it to the state directory.
func ClosingStep(via *reach.Reach) []plan.Step { return closingStep(via, keptCopies) }

// AfterRestoreStep is like [ClosingStep], but deletes no older copy: one may be the restored file, and the others
// may have later data.
func AfterRestoreStep(via *reach.Reach) []plan.Step { return closingStep(via, math.MaxInt) }

// closingStep returns a step that makes a backup, and copies it if the state directory has the key and is not on a
// control plane. The newest kept copies stay. It needs no lock, and never fails. There is no step if backups are off.
func closingStep(via *reach.Reach, kept int) []plan.Step {
	copies := via.KeepsKeysApart()
	does := "a control plane makes a new backup"
	if copies {
		does += ", which is copied to the state directory"
	}
	run := func(ctx context.Context, sink event.Sink) error {
		backup, err := create(ctx, via, sink)
		if err != nil {
			event.Warn(sink, "there is no new backup: "+err.Error()+". `slipway backup create` makes one")
		} else if copies {
			warnUncopied(sink, copyFirst(ctx, via, []made{backup}, kept, sink))
		}
		return nil
	}
	return step.If(via.Cluster.Backup != nil, step.Unlocked(step.Stage(via, "backup", does, run)))
}

// made is a backup, as the control plane that stores it describes it. Nothing in Run is verified.
type made struct {
	*schedule.Run
	on *reach.Machine
}

// create makes a backup on the first control plane that can.
func create(ctx context.Context, via *reach.Reach, sink event.Sink) (made, error) {
	reasons := []error{errors.New("no control plane could make one")}
	for _, m := range reached(via) {
		within, cancel := context.WithTimeout(ctx, schedule.RunTimeout)
		run, err := agent.AskWithProgress(within, m.Agent, call.BackupNow, call.None{}, event.On(sink, m.Node.Name, ""))
		if cancel(); err == nil {
			sink.Emit(event.Event{Kind: event.Changed, Node: m.Node.Name, Subject: "backup", Message: sanitize.Line(run.Archive)})
			return made{&run, m}, nil
		}
		if ctx.Err() != nil {
			return made{}, context.Cause(ctx)
		}
		reasons = append(reasons, exit.OnNode(m.Node.Name, err))
	}
	return made{}, errors.Join(reasons...)
}

// reached returns the control planes that are connected.
func reached(via *reach.Reach) []*reach.Machine {
	return slices.DeleteFunc(via.ControlPlanes(), func(m *reach.Machine) bool { return m.Host == nil || m.Skipped() })
}
