package restore

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/restoreplan"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
)

// resume continues the unfinished restore, or starts a new one in memory. Other data or another version needs
// [Options.Anew]. known is what the state directory listed before the record was read.
func (r *Restore) resume(known statedir.Unfinished) error {
	via, now := r.via, r.via.Dir.State().Unfinished
	if now.Copy.ID == via.Certs.ClusterID() {
		r.copyOf, r.inPlace = now.Copy.Of, false
	}
	r.recallReplacement()
	r.beginAnew()
	j := now.Restore
	if j != nil && (j.FileSHA256 == r.source.fileSum || r.isSameMember(j)) {
		r.recallTrust(j)
	}
	begun := known.Restore
	if r.isSame(known.Restored()) {
		begun = cmp.Or(begun, known.Restored())
	}
	switch {
	case r.options.Anew:
	case r.isSame(j):
		j.RetiredKey = j.RetiredKey || r.journal.RetiredKey
		r.journal = *j
	case j != nil && j.SHA256 != r.source.sum:
		r.needStartOver("of other data than that of " + r.source.path)
	case j != nil:
		r.needStartOver("to Kubernetes " + j.Kubernetes + ", and the file says " + via.Cluster.Kubernetes)
	case begun != nil && !r.isSame(now.Restored()):
		return exit.New(exit.Input,
			fmt.Sprintf("another operator has finished or given up the restore that began %s, so nothing was changed",
				begun.Begun.Local().Format(time.DateTime)),
			"`slipway status` shows the cluster. To replace its data once more, run this command again")
	}
	return nil
}

// isSame reports whether j, which may be nil, restores the same data to the same version.
func (r *Restore) isSame(j *statedir.Restore) bool {
	return j != nil && (j.SHA256 == r.source.sum || r.isSameMember(j)) && j.Kubernetes == r.via.Cluster.Kubernetes
}

// isSameMember reports whether j has read the same member's data as this run. Its checksum changes once j replaces it.
func (r *Restore) isSameMember(j *statedir.Restore) bool {
	return r.source.isOfMember && j.File == r.source.path
}

// beginAnew replaces the journal by that of a restore which has not begun. What is known of former machines stays.
func (r *Restore) beginAnew() {
	via, s, state := r.via, r.source, r.via.Dir.State()
	r.journal = statedir.Restore{
		ID: time.Now().UTC().Format("20060102T150405Z"), SHA256: s.sum, File: s.path, Taken: s.taken,
		Kubernetes: via.Cluster.Kubernetes, Members: initialCluster(via.Cluster), Base: state.Epoch, Former: state.Local.Former,
		RetiredKey: r.journal.RetiredKey, Settings: r.journal.Settings,
	}
	if j := state.Unfinished.Restore; j != nil {
		r.journal.Former = j.Former
	}
}

// recallTrust accepts what the operator has accepted about the same file for the restore j.
func (r *Restore) recallTrust(j *statedir.Restore) {
	if j.Unproven {
		r.options.Trust = true
		r.missing.accept(restoreplan.UnprovenBackup)
	}
	if j.RetiredKey {
		r.options.TrustRetired = true
		r.missing.accept(restoreplan.RetiredKey)
	}
}

// needStartOver notes that the unfinished restore cannot go on. why ends the sentence that it is unfinished.
func (r *Restore) needStartOver(why string) {
	unfinished := operation.GuardRestore(r.via, r.via.Dir.State())
	advice := "start-over gives that restore up, and replaces the data anew"
	if !r.via.Dir.State().Unfinished.Restore.IsFileAway() {
		advice += ". With the backup and the machines as they were, " + exit.Remedy(unfinished)
	}
	r.missing.addRisk(restoreplan.StartOver, unfinished.Error()+", "+why, advice)
}

// isRestoredAlready reports whether an earlier run has restored the same data, which still serves or can serve, and only
// its apply is unfinished. To replace the data again would lose what was written since.
func (r *Restore) isRestoredAlready(ctx context.Context) bool {
	u := r.via.Dir.State().Unfinished
	if r.options.Anew || u.ReplacesData() || !r.isSame(u.Restored()) {
		return false
	}
	var intact []string
	for _, m := range r.via.ControlPlanes() {
		if m.Facts.Cluster == r.via.Certs.ClusterID() && m.CheckEtcdHealthy(ctx) == nil {
			return true
		}
		if isIntact, _ := r.hasIntactData(ctx, m); isIntact { // data that cannot be examined does not count
			intact = append(intact, m.Node.Name)
		}
	}
	return u.Restored().HasMajority(intact)
}

// setRevisions chooses the revision that the restored cluster begins with. It must be higher than any that a client has
// seen: in the snapshot, in the running cluster, or after an earlier restore. Those are unknown if the machines and the
// state directory are lost, so the clock sets a minimum, too. An unfinished restore keeps its revisions.
func setRevisions(j *statedir.Restore, snapshot int64, live *LiveData, now time.Time) {
	if j.Bump > 0 {
		return
	}
	reached := max(snapshot, j.Base)
	if live != nil {
		reached = max(reached, live.Revision)
	}
	j.Base = statedir.RevisionBeyond(reached, now)
	j.Bump = j.Base - snapshot
}

// findMembers chooses the control planes that the restore starts. Once they have the data, it may have served, so a
// majority goes on with it, and the apply replaces the others. Until then, a change of the members or of the source begins the restore anew.
func (r *Restore) findMembers(ctx context.Context) error {
	via, j := r.via, &r.journal
	r.members = via.ControlPlanes()
	if j.Begun.IsZero() {
		return nil
	}
	var intact []*reach.Machine
	var isDamaged bool
	for _, m := range r.members {
		has, err := agent.Ask(ctx, m.Agent, call.EtcdOrigin, call.None{})
		if err != nil {
			return exit.OnNode(m.Node.Name, err)
		}
		if was, _ := findNode(memberNodes(j.Members), m.Node.Name); has.ID != j.ID || was.Address != m.Node.Address {
			continue
		}
		damage, err := quorum.FindDamage(ctx, via, m)
		if err != nil {
			return err
		}
		if isDamaged = isDamaged || damage != ""; damage == "" {
			intact = append(intact, m)
		}
	}
	switch {
	case j.HasData && j.HasMajority(reach.Names(intact)):
		r.members = intact
	case j.HasData:
		r.needStartOver("and no majority of the control planes that got its data still has it intact")
	case isDamaged, j.SHA256 != r.source.sum, j.Members != initialCluster(via.Cluster):
		r.beginAnew()
	}
	return nil
}

// initialCluster returns the control planes of c as the value of etcd's --initial-cluster flag.
func initialCluster(c *config.Cluster) string {
	return (&components.Input{Cluster: c}).EtcdEntry(config.Node{}).Initial
}
