// Package backups has the steps of an apply that make a backup on a control plane, and that copy the newest one to the
// state directory.
package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/plan"
)

// BeforeDeletionStep returns the step that makes a backup before data is deleted, or none if backups are off. With
// mayFail, a failure is only a warning.
func BeforeDeletionStep(f *fleet.Fleet, mayFail bool) []plan.Step {
	run := func(ctx context.Context, sink event.Sink) error {
		_, err := create(ctx, f, sink)
		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case mayFail:
			fleet.Warn(sink, "the deletions go ahead without a backup: "+err.Error())
			return nil
		}
		return exit.Wrap(fmt.Errorf("the backup before the deletions failed, so they were not made: %w", err)).WithCode(exit.Failed).
			WithRemedy("fix the cause, and run the same command again. To delete without a backup, add `--accept no-backup`")
	}
	return step.If(f.Cluster.Backup != nil, step.Stage(f, "backup", "a control plane makes a backup, because data is deleted", run))
}

// made is a backup, as the control plane that stores it describes it. Nothing in Run is verified.
type made struct {
	*schedule.Run
	on *fleet.Machine
}

// create makes a backup on the first control plane that can.
func create(ctx context.Context, f *fleet.Fleet, sink event.Sink) (made, error) {
	reasons := []error{errors.New("no control plane could make one")}
	for _, m := range reached(f) {
		run := new(schedule.Run)
		within, cancel := context.WithTimeout(ctx, schedule.RunTimeout)
		err := m.Agent.BackupNow(within, run)
		if cancel(); err == nil {
			sink.Emit(event.Event{Kind: event.Changed, Node: m.Node.Name, Subject: "backup", Message: sanitize.Line(run.Archive)})
			return made{run, m}, nil
		}
		if ctx.Err() != nil {
			return made{}, context.Cause(ctx)
		}
		reasons = append(reasons, fleet.NodeError(m.Node.Name, err))
	}
	return made{}, errors.Join(reasons...)
}

// reached returns the control planes that are connected.
func reached(f *fleet.Fleet) []*fleet.Machine {
	return slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool { return m.Host == nil || m.Skipped() })
}
