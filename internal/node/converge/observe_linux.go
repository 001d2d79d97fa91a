package converge

import (
	"context"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/machine"
)

// Observe gathers the machine's facts, and checks whether it still matches its last complete state. It changes nothing.
func Observe(ctx context.Context, m machine.Machine, ask node.FactsRequest) (seen node.Observation, err error) {
	if seen.Facts, err = facts.Gather(ctx, m, ask); err != nil {
		return seen, err
	}
	// Whatever fails here, the Diff that then follows tells.
	if s, unknown := readLast(m); unknown == nil {
		if changes, failed := Diff(ctx, m, s); failed == nil && len(changes) == 0 {
			seen.InSyncDigest, err = s.Digest()
		}
	}
	return seen, err
}
