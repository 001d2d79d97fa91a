package recovery

import (
	"cmp"
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/node"
)

// PlanAbandon returns the unfinished recovery, if it can be cancelled without loss: the survivor's data is unchanged,
// or the other members are a majority with data, or another operator has taken the cluster over, and it serves. It
// changes nothing in the cluster.
func PlanAbandon(ctx context.Context, f *fleet.Fleet) (*journal.Recovery, error) {
	p, err := openRecovery(ctx, f, nil)
	if err != nil {
		return nil, err
	}
	if p == nil { // only the control planes know of a recovery that ended before its journal; taking the lock clears it
		err := lock.WithCluster(ctx, f, "etcd recover --abandon", func(context.Context) error { return nil })
		return nil, errors.Join(err, journal.RecoveryError(exit.Failed, "no recovery is unfinished",
			"there is nothing to call off"))
	}
	if err := guardResume(ctx, f, p, ""); err != nil {
		return p, err
	}
	if p.Replaced, err = isReplaced(ctx, f, controlPlaneNamed(f, p.Survivor)); err != nil || p.Replaced || !p.Forced {
		return p, err
	}
	back, err := findUsableOthers(ctx, f, p)
	if err == nil && !p.HasQuorumWith(back) {
		err = journal.RecoveryError(exit.Quorum,
			p.Survivor+" is a cluster of its own already, and the others are no majority that has its data",
			"finish the recovery: "+f.CommandLine("etcd recover"))
	}
	return p, err
}

// isReplaced reports whether another operator has replaced the recovery and finished: the survivor no longer holds the
// operation, and votes together with other members. It refuses a state directory that is older than the cluster.
func isReplaced(ctx context.Context, f *fleet.Fleet, survivor *fleet.Machine) (bool, error) {
	if survivor.Facts.Operation != nil || survivor.CheckEtcdHealthy(ctx) != nil {
		return false, nil
	}
	members, _, err := admin.AskMember(ctx, f, survivor)
	if err != nil || len(members) < 2 {
		return false, err
	}
	api, err := f.AnyAPI(ctx)
	if err != nil {
		return false, err
	}
	old, err := journal.DescribeVersionDrift(ctx, f, api)
	if err == nil && old != "" {
		err = journal.RecoveryError(exit.Quorum, old, journal.StaleStateRemedy(f))
	}
	return err == nil, err
}

// Abandon cancels the recovery that PlanAbandon returned. If another operator has replaced it, only its journal is
// deleted. Otherwise the survivor gets its manifests back. If it is a cluster of its own already, its data is moved to
// another directory instead, and the next apply joins it again. If it is interrupted, it can be run again.
func Abandon(ctx context.Context, f *fleet.Fleet, p *journal.Recovery) error {
	return lock.WithCluster(ctx, f, "etcd recover --abandon", func(ctx context.Context) error {
		return cancelRecovery(ctx, f, p)
	})
}

// cancelRecovery does the work of [Abandon]. The caller holds the cluster's lock.
func cancelRecovery(ctx context.Context, f *fleet.Fleet, p *journal.Recovery) error {
	if p.Replaced { // the next apply reads the present members from the machines
		if err := f.Dir.Delete(journal.MembersFile); err != nil {
			return err
		}
		return f.Dir.Delete(journal.RecoveryFile)
	}
	err := f.RunParallelStage("abandon", []*fleet.Machine{controlPlaneNamed(f, p.Survivor)},
		func(m *fleet.Machine, sink event.Sink) error {
			// Delete an unused copy of the data first: it is out of date once the member runs again.
			if err := m.Agent.RecoverEtcd(ctx, node.EtcdRecoverRequest{Abandon: true}, sink); err != nil {
				return err
			}
			if p.Forced {
				return admin.MoveDataAside(ctx, f, m, sink)
			}
			if err := putManifest(ctx, f, m, "etcd", p.Etcd, sink); err != nil {
				return err
			}
			return putManifest(ctx, f, m, layout.APIServer, p.APIServer, sink)
		})
	if err != nil {
		return err
	}
	if p.Forced {
		if err := f.RunStage("quorum", func(sink event.Sink) error { return waitOthersElect(ctx, f, p, sink) }); err != nil {
			return err
		}
	}
	return f.Dir.Delete(journal.RecoveryFile)
}

// waitOthersElect waits until the members other than the survivor have a leader again. They stopped when they learned
// from the survivor that they were removed.
func waitOthersElect(ctx context.Context, f *fleet.Fleet, p *journal.Recovery, sink event.Sink) error {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, wait.Condition{Name: "the others have a leader", Test: func(ctx context.Context) error {
		back, err := findUsableOthers(ctx, f, p)
		for _, m := range back {
			_, leader, knownErr := admin.AskMember(ctx, f, m)
			if knownErr == nil && leader {
				return nil
			}
			err = errors.Join(err, knownErr)
		}
		return cmp.Or(err, errors.New("none of them has"))
	}})
}
