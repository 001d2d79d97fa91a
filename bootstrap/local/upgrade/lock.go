package upgrade

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
)

// withJoinLock runs do under the join lock, so that no other machine changes meanwhile. A single control plane takes no
// lock: its own API server stores the lock and is about to stop, and the declared version keeps others from joining. A
// machine without changes takes the lock if it can, which releases one that an interrupted upgrade left.
func withJoinLock(ctx context.Context, f *fleet.Fleet, do func(context.Context) error) error {
	if len(f.Cluster.ControlPlanes()) == 1 {
		return do(ctx)
	}
	peers, err := lock.PeerAPIs(ctx, f, lock.OtherControlPlanes(f, f.LocalNode))
	if err != nil && len(f.Machines[0].Changes) == 0 {
		return do(ctx)
	}
	if err != nil {
		return err
	}
	return lock.WithNodeLease(ctx, f, peers, f.LocalNode, do)
}
