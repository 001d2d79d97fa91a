package recovery

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// connect loads the keys and finds the control planes. kept is the unfinished recovery, or empty.
func connect(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, gone []string) error {
	if f.LocalNode != "" {
		return connectByHand(ctx, f, kept)
	}
	return connectOverSSH(ctx, f, kept, gone)
}

// connectOverSSH connects to all declared and former control planes. It skips those that do not answer.
func connectOverSSH(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, gone []string) error {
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

// connectByHand connects to this machine, the last control plane of a cluster made by hand. It finds the others in kept
// or in etcd's list of members, because the cluster file on this machine may be older than both.
func connectByHand(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery) error {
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
