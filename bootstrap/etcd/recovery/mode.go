package recovery

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
)

// mode is the part of a recovery that depends on where the command runs: [overSSH] or [byHand].
type mode interface {
	// connect loads the keys and finds the control planes. kept is the unfinished recovery, or empty.
	connect(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, gone []string) error
}

// modeOf returns the mode of the command that made f.
func modeOf(f *fleet.Fleet) mode {
	if f.LocalNode != "" {
		return byHand{}
	}
	return overSSH{}
}
