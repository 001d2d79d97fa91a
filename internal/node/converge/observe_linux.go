package converge

import (
	"context"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/machine"
)

// Observe gathers facts, and compares the machine with its last State. It changes nothing.
func Observe(ctx context.Context, m machine.Machine, ask node.Ask) (seen node.Observation, err error) {
	if seen.Facts, err = facts.Gather(ctx, m, ask); err != nil {
		return seen, err
	}
	// Whatever fails here, the Diff that then follows tells.
	if s, unknown := last(m); unknown == nil {
		if changes, failed := Diff(ctx, m, s); failed == nil && len(changes) == 0 {
			seen.Settled, err = s.Digest()
		}
	}
	return seen, err
}
