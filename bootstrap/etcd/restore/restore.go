package restore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
)

// Run restores the cluster as Plan has found it; call Plan first. It can be interrupted at any moment: planning and running again with
// the same archive finishes. Until then, other changes of the cluster are refused.
func (r *Restore) Run(ctx context.Context) (err error) {
	if err := r.guardMisnamed(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, fleet.KeepTimings(r.Fleet)) }()
	return lock.Alone(ctx, r.Fleet, "restore", r.restore)
}

// restore does the work of Run while it holds the cluster's lock.
func (r *Restore) restore(ctx context.Context) error {
	if err := r.history.log.GuardUnchanged(ctx); err != nil {
		return err
	}
	if err := keepHere(r.Fleet, false); err != nil {
		return err
	}
	if err := r.saveIdentity(); err != nil {
		return err
	}
	if r.journal.HasData {
		// Former control planes that have come back since could form the old cluster again.
		if err := lock.KeepOnMachines(ctx, r.Fleet); err != nil {
			return err
		}
		if err := r.stopCluster(ctx, nil); err != nil {
			return err
		}
	} else {
		if err := sendAhead(ctx, r.Fleet); err != nil {
			return err
		}
		if err := r.replaceData(ctx); err != nil {
			return err
		}
	}
	if err := startRestored(ctx, r.Fleet); err != nil {
		return err
	}
	if err := r.settle(ctx); err != nil {
		return err
	}
	if err := r.cleanFormer(ctx); err != nil {
		return err
	}
	return r.finish(ctx)
}

// replaceData stops the whole cluster and restores the snapshot on every control plane. It writes the journal before it stops anything.
func (r *Restore) replaceData(ctx context.Context) error {
	j := &r.journal
	if err := snapshotBefore(ctx, r.Fleet); err != nil {
		return err
	}
	if err := lock.KeepOnMachines(ctx, r.Fleet); err != nil {
		return err
	}
	if j.Begun.IsZero() {
		j.Begun = time.Now().UTC().Truncate(time.Second)
	} else if r.Snapshot != "" {
		r.Sink.Emit(event.Event{Kind: event.Warning, Message: "the cluster has served since this restore was begun: what it held until now is in " + r.Snapshot})
	}
	if err := r.Dir.Put(journal.RestoreFile, j); err != nil {
		return err
	}
	if err := membership.SaveEntries(r.Fleet); err != nil {
		return err
	}
	if err := keepHere(r.Fleet, true); err != nil {
		return err
	}
	if err := r.stopCluster(ctx, r.ControlPlanes()); err != nil {
		return err
	}
	if err := r.EachStage("data", r.ControlPlanes(), func(m *fleet.Machine, sink event.Sink) error { return r.restoreData(ctx, m, sink) }); err != nil {
		return err
	}
	j.HasData = true
	return r.Dir.Put(journal.RestoreFile, j)
}

// snapshotBefore saves the data of a cluster that still serves. If that fails, the restore goes on: a cluster that gives no snapshot may be
// the reason for it, and the members' old data is moved aside, not deleted.
func snapshotBefore(ctx context.Context, f *fleet.Fleet) error {
	_, err := admin.SnapshotFirst(ctx, f, admin.BeforeRestore)
	if failed := new(admin.SnapshotError); errors.As(err, &failed) {
		f.Sink.Emit(event.Event{Kind: event.Warning, Message: fmt.Sprintf("no snapshot of the cluster that serves now: %v; its members' data is moved aside", failed.Err)})
		return nil
	}
	return err
}

// restoreData restores the snapshot into m's etcd, unless this restore has done so already.
func (r *Restore) restoreData(ctx context.Context, m *fleet.Machine, sink event.Sink) error {
	j, s := &r.journal, r.source
	has, err := m.Agent.EtcdOrigin(ctx)
	if err != nil || has.ID == j.ID {
		return err
	}
	membership := r.Entries[m.Node.Name]
	return m.Agent.RestoreEtcd(ctx, node.EtcdRestore{
		ID: j.ID, SHA256: s.sum, Size: s.size, Member: m.Node.Name, Peer: components.PeerURL(m.Node), Initial: membership.Initial, Token: membership.Token, Revision: j.Bump,
		Mark: components.MemberMark(membership.Token, m.Node.Name),
	}, s.write, sink)
}

// startRestored starts the cluster like a new one: etcd and API servers, then the objects, then workers.
func startRestored(ctx context.Context, f *fleet.Fleet) error {
	for _, m := range f.Machines {
		m.Kube = nil // its connections lead to a server that was stopped
	}
	if err := fleet.CompareAll(ctx, f); err != nil {
		return err
	}
	return install.Install(ctx, f, fleet.Changed(f.Machines))
}

// finish records the restored cluster, and drops the journals of changes that it has replaced.
func (r *Restore) finish(ctx context.Context) error {
	j := &r.journal
	if err := r.Remember(journal.Wished(r.Cluster)); err != nil {
		return err
	}
	var change journal.VersionChange
	found, err := r.Dir.Get(journal.VersionChangeFile, &change)
	if err != nil {
		return err
	}
	if found && (change.To != r.Cluster.Kubernetes || change.Unfinished() || r.Here != "") { // the restored data knows nothing of that change
		if err := r.Dir.Drop(journal.VersionChangeFile); err != nil {
			return err
		}
	}
	if err := r.Dir.Drop(journal.RecoveryFile); err != nil { // the restore has replaced what was being recovered
		return err
	}
	if err := declaration.Update(ctx, r.Fleet); err != nil {
		return err
	}
	if err := r.Dir.Put(journal.ServedFile, time.Now().UTC().Truncate(time.Second)); err != nil {
		return err
	}
	if err := r.history.addRestore(ctx); err != nil {
		return err
	}
	j.Finished = time.Now().UTC().Truncate(time.Second)
	if err := r.Dir.Put(journal.RestoreFile, j); err != nil {
		return err
	}
	return r.Dir.Drop(journal.NewCopyFile)
}
