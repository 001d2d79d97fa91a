package recovery

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// openRecovery connects to the control planes, and returns the unfinished recovery, or nil if there is none.
// It refuses a control plane of another cluster, unless gone names it.
func openRecovery(ctx context.Context, via *reach.Reach, gone []string) (*statedir.Recovery, error) {
	err := connect(ctx, via, cmp.Or(via.Dir.State().Unfinished.Recovery, new(statedir.Recovery)), gone)
	if errors.Is(err, statedir.ErrEmpty) {
		err = operation.RecoveryError(exit.Failed,
			via.Cluster.StateDir+" knows no cluster, and no control plane that answers has its keys",
			"run it where the cluster is applied from: its state directory holds the keys to etcd")
	}
	return via.Dir.State().Unfinished.Recovery, err // connect has read the record
}

// connect loads the keys and finds the control planes. kept is the unfinished recovery, or empty.
func connect(ctx context.Context, via *reach.Reach, kept *statedir.Recovery, gone []string) error {
	if via.LocalNode != "" {
		return connectByHand(ctx, via, kept)
	}
	return connectOverSSH(ctx, via, kept, gone)
}

// connectOverSSH connects to all declared and former control planes. It skips those that do not answer.
func connectOverSSH(ctx context.Context, via *reach.Reach, kept *statedir.Recovery, gone []string) error {
	return via.RunStage("connect", func(event.Sink) error {
		if err := reach.ControlPlanes(ctx, via, slices.Concat(gone, kept.Silent())...); err != nil {
			return err
		}
		if err := catchUp(ctx, via); err != nil { // the record may know more control planes than the file
			return err
		}
		reach.FindFormer(via)
		return reach.AndGatherFacts(ctx, via, via.AllControlPlanes())
	})
}

// catchUp brings the state directory up to date with the cluster's record.
func catchUp(ctx context.Context, via *reach.Reach) error {
	log, err := record.Read(ctx, via)
	if err != nil {
		return err
	}
	return log.UpdateCache()
}

// connectByHand connects to this machine, the last control plane of a cluster made by hand. It finds the others in kept
// or in etcd's list of members, because the cluster file on this machine may be older than both.
func connectByHand(ctx context.Context, via *reach.Reach, kept *statedir.Recovery) error {
	if err := via.LoadCerts(); err != nil {
		return err
	}
	return via.RunStage("connect", func(event.Sink) error {
		self, err := reach.ThisNode(ctx, via)
		if err != nil {
			return err
		}
		if err := self.GatherFacts(ctx); err != nil {
			return err
		}
		if err := self.GuardUnbound(); err != nil {
			return err
		}
		if err := catchUp(ctx, via); err != nil {
			return err
		}
		others, err := listMemberNodes(ctx, via, kept)
		if err == nil && len(others) == 0 {
			via.DeclareFormer(lock.OtherControlPlanes(via, self.Node.Name))
			command, does := quorum.See(ctx, via, via.AllControlPlanes()).Restore()
			return operation.RecoveryError(exit.Failed, "this machine has no data from which etcd can start",
				"recover on another control plane. If none has data, "+command+" "+does)
		}
		via.DeclareFormer(slices.DeleteFunc(others, func(n config.Node) bool { return n.Address == self.Node.Address }))
		return err
	})
}

// controlPlaneNamed returns the declared or former control plane with that name, or nil.
func controlPlaneNamed(via *reach.Reach, name string) *reach.Machine {
	for _, m := range via.AllControlPlanes() {
		if m.Node.Name == name {
			return m
		}
	}
	return nil
}
