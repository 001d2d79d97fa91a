package upgrade

import (
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/plan"
)

// applySteps returns the steps of slipway upgrade apply. heard says that an API server was ready when the command
// began. The last step sets progress.
func (r *Upgrade) applySteps(heard bool, progress *Progress) []plan.Step {
	return slices.Concat(
		r.rollout().SnapshotStep(false),
		aheadSteps(r.fleet),
		r.selfStep("slipway upgrade apply "+r.change.To, func(ctx context.Context) error {
			if heard {
				if err := r.declareHere(ctx); err != nil {
					return err
				}
			}
			err := r.changeHere(ctx)
			if failed, ok := errors.AsType[*rollout.RolloutError](err); ok && failed.PutBack() {
				return errors.Join(err, r.withdraw(ctx))
			}
			return err
		}),
		step.If(!heard, step.New("declare", "the new version is written into the declaration", r.declareLate)),
		r.recordStep(progress),
	)
}

// nodeSteps returns the steps of slipway upgrade node on a control plane. The last step sets progress.
func (r *Upgrade) nodeSteps(progress *Progress) []plan.Step {
	return slices.Concat(aheadSteps(r.fleet), r.selfStep("slipway upgrade node", r.changeHere), r.recordStep(progress))
}

// aheadSteps returns the steps that give this machine the programs and images of the new version. They disturb nothing.
func aheadSteps(f *fleet.Fleet) []plan.Step {
	return slices.Concat(install.SendStep(f, f.Machines[:1]), install.ImagesStep(f, f.Machines[:1]))
}

// selfStep returns the step in which the named command changes this control plane, while no other machine changes.
func (r *Upgrade) selfStep(command string, change func(context.Context) error) []plan.Step {
	return step.New("control-planes", "here: "+command+": "+install.DescribeRestarts(r.fleet.Machines[0].Changes),
		func(ctx context.Context) error { return inTurn(ctx, r.fleet, change) }, r.fleet.LocalNode)
}

func (r *Upgrade) recordStep(progress *Progress) []plan.Step {
	return step.New("record", "the new version is saved; on the last machine, the upgrade is finished", func(ctx context.Context) (err error) {
		*progress, err = r.recordChanged(ctx)
		return err
	})
}
