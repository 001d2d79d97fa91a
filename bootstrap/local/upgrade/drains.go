package upgrade

import (
	"context"

	"github.com/slipway/slipway/bootstrap/operation"
)

// assessDrain adds to p what the drain of this machine does to the user's workloads, if the steps of p have one.
func (u *Upgrade) assessDrain(ctx context.Context, p *operation.Plan) error {
	harm, err := u.rollout().Drains(p.Steps).Assess(ctx)
	p.Risks, p.Warnings = append(p.Risks, harm.Risks...), append(p.Warnings, harm.Delays...)
	return err
}
