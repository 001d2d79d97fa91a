package recovery

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
)

// overSSH is the [mode] of a recovery with a cluster file. It inspects every control plane that answers.
type overSSH struct{}

// connect connects to all declared and former control planes. It skips those that do not answer.
func (overSSH) connect(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, gone []string) error {
	return f.RunStage("connect", func(event.Sink) error {
		if err := fleet.ReachControlPlanes(ctx, f, slices.Concat(gone, kept.GivenUp)...); err != nil {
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

// plan checks the names in --gone before it chooses the survivor.
func (overSSH) plan(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, opts Options) (*journal.Recovery, error) {
	if err := guardGoneNames(ctx, f, opts.Gone); err != nil {
		return nil, err
	}
	return findSurvivor(ctx, f, kept, opts)
}

// guardGoneNames refuses names in --gone whose member runs, or that are no control plane.
func guardGoneNames(ctx context.Context, f *fleet.Fleet, names []string) error {
	for _, name := range names {
		m := controlPlaneNamed(f, name)
		if m == nil {
			return journal.RecoveryError(exit.Failed, "--gone names "+name+", which is no control plane",
				"expected of "+fleet.JoinWithAnd(fleet.Names(f.AllControlPlanes())))
		}
		if m.Host == nil || m.Facts.Cluster != f.Certs.ClusterID() {
			continue
		}
		if _, _, err := admin.AskMember(ctx, f, m); err == nil {
			return journal.RecoveryError(exit.Failed, "--gone names "+name+", whose etcd member runs",
				"leave it out; if its data is no good all the same, stop it there first: "+
					"mv /etc/kubernetes/manifests/etcd.yaml /root/")
		}
	}
	return nil
}

// guardStillGone tries once more to connect to the control planes that did not answer.
func (overSSH) guardStillGone(ctx context.Context, f *fleet.Fleet, _ *journal.Recovery) error {
	silent := slices.DeleteFunc(f.AllControlPlanes(), func(m *fleet.Machine) bool { return m.Host != nil })
	return fleet.ForEach(silent, func(m *fleet.Machine) error {
		if m.Reach(ctx) != nil { // still unreachable
			return ctx.Err()
		}
		return journal.RecoveryError(exit.Failed, "it answers again",
			"its etcd may come back with its data: run this again, which looks at it")
	})
}
