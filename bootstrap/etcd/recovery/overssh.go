package recovery

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
)

// overSSH is the [mode] of a recovery with a cluster file. It inspects every control plane that answers.
type overSSH struct{}

// connect connects to all declared and former control planes. It skips those that do not answer.
func (overSSH) connect(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, gone []string) error {
	return f.RunStage("connect", func(event.Sink) error {
		if err := fleet.ReachControlPlanes(ctx, f, slices.Concat(gone, kept.Silent())...); err != nil {
			return err
		}
		log, err := record.Read(ctx, f) // it may know more control planes than the file
		if err != nil {
			return err
		}
		if err := log.UpdateCache(); err != nil {
			return err
		}
		if err := fleet.FindFormer(f); err != nil {
			return err
		}
		return fleet.ReachAndGatherFacts(ctx, f, f.AllControlPlanes())
	})
}
