package restore

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
)

// resume loads the journal of an unfinished restore, or starts a new journal in memory. It refuses to continue with
// other data or another cluster file.
func (r *Restore) resume() error {
	j, s := &r.journal, r.source
	if _, err := r.fleet.Dir.Get(journal.RestoreFile, j); err != nil {
		return err
	}
	members := initialCluster(r.fleet.Cluster)
	if j.Unfinished() && !r.options.Anew {
		var other string
		switch {
		case j.SHA256 != s.sum:
			other = "of other data than that of " + s.path
		case j.Kubernetes != r.fleet.Cluster.Kubernetes:
			other = "to Kubernetes " + j.Kubernetes + ", and the file says " + r.fleet.Cluster.Kubernetes
		case j.Members != members:
			other = "on " + j.Members + ", and the control planes in the file are others"
		default:
			return nil
		}
		return exit.New(exit.Input, j.UnfinishedMessage()+", "+other,
			journal.RestoreRemedy(r.fleet, j)+
				", with what was declared as it was; to begin anew with what is given now, add --anew")
	}
	r.replaces = j.Unfinished()
	now := time.Now().UTC()
	*j = journal.Restore{ID: now.Format("20060102T150405Z"), SHA256: s.sum, File: s.path, Taken: s.taken,
		Kubernetes: r.fleet.Cluster.Kubernetes,
		Members:    members, Former: j.PendingFormer(r.fleet.LocalNode != ""), Base: j.Base}
	return nil
}

// setRevisions chooses the revision that the restored cluster begins with. It must be higher than any that a client has
// seen: in the snapshot, in the running cluster, or after an earlier restore. Those are unknown if the machines and the
// state directory are lost, so the clock sets a minimum, too. An unfinished restore keeps its revisions.
func setRevisions(j *journal.Restore, snapshot int64, live *LiveData, now time.Time) {
	if j.Bump > 0 {
		return
	}
	reached := max(snapshot, j.Base)
	if live != nil {
		reached = max(reached, live.Revision)
	}
	j.Base = journal.RevisionBeyond(reached, now)
	j.Bump = j.Base - snapshot
}

// guardRestoredData refuses to go on with a restore if no control plane has its data any more: the cluster was restored
// from something else since.
func guardRestoredData(ctx context.Context, f *fleet.Fleet, j *journal.Restore) error {
	if !j.HasData {
		return nil
	}
	var left atomic.Bool
	err := fleet.ForEach(f.ControlPlanes(), func(m *fleet.Machine) error {
		has, err := m.Agent.EtcdOrigin(ctx)
		if has.ID == j.ID {
			left.Store(true)
		}
		return err
	})
	if err != nil || left.Load() {
		return err
	}
	return exit.New(exit.Input, j.UnfinishedMessage()+
		", and no control plane has its data any more: the cluster was restored or recovered otherwise since",
		"to replace what it holds now, add --anew")
}

// initialCluster returns the control planes of c as the value of etcd's --initial-cluster flag.
func initialCluster(c *config.Cluster) string {
	return (&components.Input{Cluster: c}).EtcdEntry(config.Node{}).Initial
}
