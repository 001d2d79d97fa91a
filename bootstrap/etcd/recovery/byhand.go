package recovery

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// byHand is the [mode] of a recovery on the last control plane of a cluster made by hand. That machine can neither
// inspect nor stop the others, so the user must confirm that they are dead.
type byHand struct{}

// connect connects to this machine. It finds the other control planes in kept or in etcd's list of members, because
// the cluster file on this machine may be older than both.
func (byHand) connect(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, _ []string) error {
	if err := f.LoadCerts(); err != nil {
		return err
	}
	return f.RunStage("connect", func(event.Sink) error {
		self, err := fleet.ReachLocal(ctx, f)
		if err != nil {
			return err
		}
		if err := self.GatherFacts(ctx); err != nil {
			return err
		}
		if err := fleet.GuardUnbound(self); err != nil {
			return err
		}
		others, err := listMemberNodes(ctx, f, kept)
		if err == nil && len(others) == 0 {
			err = journal.RecoveryError(exit.Failed, "this machine's member of etcd does not answer",
				"start it: systemctl start containerd kubelet")
		}
		f.DeclareFormer(slices.DeleteFunc(others, func(n config.Node) bool { return n.Address == self.Node.Address }))
		return err
	})
}
