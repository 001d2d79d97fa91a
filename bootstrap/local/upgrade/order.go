package upgrade

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/plan"
)

// applySteps returns the steps of slipway upgrade apply. apiReady says that an API server was ready when the command
// began. The last step sets progress.
func (u *Upgrade) applySteps(apiReady bool, progress *Progress) []plan.Step {
	return slices.Concat(
		step.Unlocked(u.rollout().SnapshotStep(false)),
		payloadSteps(u.fleet),
		u.selfStep("slipway upgrade apply "+u.change.To, func(ctx context.Context) error {
			if apiReady {
				if err := u.declareStage(ctx); err != nil {
					return err
				}
			}
			err := u.changeControlPlane(ctx)
			if failed, ok := errors.AsType[*disruption.NodeError](err); ok && failed.Reverted() {
				return errors.Join(err, u.cancelUpgrade(ctx))
			}
			return err
		}),
		step.If(!apiReady, step.New("declare", "the new version is written into the declaration", u.declareLate)),
		u.recordStep(progress),
	)
}

// nodeSteps returns the steps of slipway upgrade node on a control plane. The last step sets progress.
func (u *Upgrade) nodeSteps(progress *Progress) []plan.Step {
	change := func(ctx context.Context) error {
		if err := u.fleet.Dir.Put(journal.VersionChangeFile, u.change); err != nil {
			return err
		}
		return u.changeControlPlane(ctx)
	}
	return slices.Concat(payloadSteps(u.fleet), u.selfStep("slipway upgrade node", change), u.recordStep(progress))
}

// payloadSteps returns the steps that send the new version's programs and images to this machine. They restart nothing.
func payloadSteps(f *fleet.Fleet) []plan.Step {
	return step.Unlocked(slices.Concat(install.SendStep(f, f.Machines[:1]), install.ImagesStep(f, f.Machines[:1])))
}

// selfStep returns the step in which the named command changes this control plane, while no other machine changes.
func (u *Upgrade) selfStep(command string, change func(context.Context) error) []plan.Step {
	return step.New("control-planes", "here: "+command+": "+install.DescribeRestarts(u.fleet.Machines[0].Changes),
		change, u.fleet.LocalNode)
}

// recordStep returns the step that saves the new version and sets progress.
func (u *Upgrade) recordStep(progress *Progress) []plan.Step {
	return step.New("record", "the new version is saved; the last machine also does what slipway upgrade finish does",
		func(ctx context.Context) (err error) {
			*progress, err = u.recordChanged(ctx)
			return err
		}, u.fleet.LocalNode)
}
