package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
)

// begin runs after the lock was taken, and before the first step.
func (r *Restore) begin(context.Context) error {
	if err := r.mode.saveDeclaration(r.fleet, false); err != nil {
		return err
	}
	if err := r.saveIdentity(); err != nil {
		return err
	}
	snapshots.Keep(r.fleet, r.options.Path)
	return nil
}

// snapshotBefore saves the data of a cluster that still serves. If that fails, the restore goes on: a cluster that
// gives no snapshot may be the reason for it, and the members' old data is moved aside, not deleted.
func (r *Restore) snapshotBefore(ctx context.Context) error {
	path, err := snapshots.TakeBefore(ctx, r.fleet, snapshots.BeforeRestore)
	if failed, ok := errors.AsType[*snapshots.Error](err); ok {
		fleet.Warn(r.fleet.Sink,
			fmt.Sprintf("no snapshot of the cluster that serves now: %v; its members' data is moved aside", failed.Err))
		return nil
	}
	if path != "" && !r.journal.Begun.IsZero() {
		fleet.Warn(r.fleet.Sink, "the cluster has served since this restore was begun: what it held until now is in "+path)
	}
	return err
}

// beginJournal notes the restore in the state directory. It must precede the first stop.
func (r *Restore) beginJournal(context.Context) error {
	if r.journal.HasData {
		return nil
	}
	if r.journal.Begun.IsZero() {
		r.journal.Begun = time.Now().UTC().Truncate(time.Second)
	}
	if err := r.fleet.Dir.Put(journal.RestoreFile, r.journal); err != nil {
		return err
	}
	if err := membership.SaveEntries(r.fleet.Dir, r.desired.Members); err != nil {
		return err
	}
	return r.mode.saveDeclaration(r.fleet, true)
}

// replaceData restores the snapshot on every control plane, and notes that in the journal.
func (r *Restore) replaceData(ctx context.Context) error {
	err := r.fleet.RunParallelStage("data", r.fleet.ControlPlanes(), func(m *fleet.Machine, sink event.Sink) error {
		return r.restoreData(ctx, m, sink)
	})
	if err != nil {
		return err
	}
	r.journal.HasData = true
	return r.fleet.Dir.Put(journal.RestoreFile, r.journal)
}

// restoreData restores the snapshot into m's etcd, unless this restore has done so already.
func (r *Restore) restoreData(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	j, s := &r.journal, r.source
	has, err := m.Agent.EtcdOrigin(ctx)
	if err != nil || has.ID == j.ID {
		return err
	}
	membership := r.desired.Members[m.Node.Name]
	return m.Agent.RestoreEtcd(ctx, node.EtcdRestoreRequest{
		ID: j.ID, SHA256: s.sum, Size: s.size, Member: m.Node.Name, PeerURL: components.PeerURL(m.Node),
		InitialCluster: membership.Initial, Token: membership.Token, Revision: j.Bump,
		Mark: components.EtcdMarkFile(membership.Token, m.Node.Name),
	}, s.write, sink)
}

// start starts the cluster like a new one: etcd and API servers, then the objects, then workers.
func (r *Restore) start(ctx context.Context) error {
	for _, m := range r.fleet.Machines {
		m.Kube = nil // its connections lead to a server that was stopped
	}
	if err := r.setReadsRetired(ctx, r.needsRetiredKeys()); err != nil {
		return err
	}
	if err := desired.CompareAll(ctx, r.fleet, r.desired); err != nil {
		return err
	}
	changed := fleet.WithChanges(r.fleet.Machines)
	if err := install.SendBlobs(ctx, r.fleet, changed); err != nil {
		return err
	}
	return install.Install(ctx, r.fleet, r.desired, changed)
}

// finish records the restored cluster, and drops the journals of changes that it has replaced.
func (r *Restore) finish(ctx context.Context) error {
	if err := r.removal.SaveApplied(journal.AppliedFrom(r.fleet.Cluster)); err != nil {
		return err
	}
	var change journal.VersionChange
	found, err := r.fleet.Dir.Get(journal.VersionChangeFile, &change)
	if err != nil {
		return err
	}
	// That change is not in the restored data.
	if found && (change.To != r.fleet.Cluster.Kubernetes || change.Unfinished() || r.fleet.LocalNode != "") {
		if err := r.fleet.Dir.Delete(journal.VersionChangeFile); err != nil {
			return err
		}
	}
	// The restore has replaced what was being recovered.
	if err := r.fleet.Dir.Delete(journal.RecoveryFile); err != nil {
		return err
	}
	if err := declaration.Update(ctx, r.fleet, r.desired); err != nil {
		return err
	}
	if err := r.fleet.Dir.Put(journal.ServedFile, time.Now().UTC().Truncate(time.Second)); err != nil {
		return err
	}
	if err := r.history.addRestore(ctx); err != nil {
		return err
	}
	r.journal.Finished = time.Now().UTC().Truncate(time.Second)
	if err := r.fleet.Dir.Put(journal.RestoreFile, r.journal); err != nil {
		return err
	}
	return r.fleet.Dir.Delete(journal.NewCopyFile)
}
