package apply

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
)

// encryptionStep returns the step that lets the API servers write with a new key, once all of them can read with it.
// There is none unless the operator's encryption configuration has such a key.
func (a *Apply) encryptionStep() []plan.Step {
	return step.If(a.desired.EncryptionUnfinished,
		step.New("encryption-key", "all API servers can read with the new key; they restart again, one at a time, and write with it",
			a.switchEncryptionKey, fleet.Names(a.fleet.ControlPlanes())...))
}

// switchEncryptionKey rolls out the remaining stages of the encryption configuration. There are at most two.
func (a *Apply) switchEncryptionKey(ctx context.Context) error {
	f := a.fleet
	for range 2 {
		in, err := desired.Read(ctx, f, a.members.Entries)
		if err != nil {
			return err
		}
		in.TakingOver = a.takingOver
		for _, m := range f.ControlPlanes() {
			if err := desired.Compare(ctx, in, m); err != nil {
				return err
			}
			if len(m.Changes) == 0 {
				continue
			}
			roll := func(m *fleet.Machine, sink event.Sink) error { return a.rollout().Roll(ctx, m, sink) }
			if err := f.RunParallelStage("control-planes", []*fleet.Machine{m}, roll); err != nil {
				return err
			}
		}
		if !in.EncryptionUnfinished {
			return nil
		}
	}
	return errors.New("an API server still cannot read with the new key, so none writes with it: apply again")
}
