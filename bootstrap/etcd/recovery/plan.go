// Package recovery rebuilds etcd from one surviving member after the quorum is lost permanently.
package recovery

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// Options configures [Plan].
type Options struct {
	From string   // the control plane whose member survives; "" for the one with the latest data
	Gone []string // control planes that are lost permanently; in a cluster made by hand, all others
	// LostAt is when an earlier call of [Plan] found the quorum lost, or zero. For a minute after that time, Plan does
	// not wait for an election again.
	LostAt time.Time
}

// electionTimeout returns how long to wait for an election before the quorum counts as lost.
func (opts Options) electionTimeout() time.Duration {
	if !opts.LostAt.IsZero() && time.Since(opts.LostAt) < time.Minute {
		return 0
	}
	return admin.ElectionTimeout
}

// Plan checks that etcd has lost its quorum permanently, and chooses the member to recover from. It returns an error if
// no recovery is needed or possible. If a recovery is unfinished, Plan returns that one, with GoesOn set. It changes
// nothing in the cluster.
func Plan(ctx context.Context, f *fleet.Fleet, opts Options) (*journal.Recovery, error) {
	mode := modeOf(f)
	kept, err := openRecovery(ctx, f, mode, opts.Gone)
	if err != nil {
		return nil, err
	}
	return mode.plan(ctx, f, kept, opts)
}

// findSurvivor resumes kept, or plans a new recovery if kept is nil.
func findSurvivor(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, opts Options) (*journal.Recovery, error) {
	if kept != nil {
		return resume(ctx, f, kept, opts.From, slices.Concat(opts.Gone, kept.GivenUp))
	}
	err := f.RunStage("quorum", func(event.Sink) error { return admin.GuardQuorum(ctx, f, opts.electionTimeout(), opts.Gone...) })
	lost := new(admin.QuorumLostError)
	if err == nil {
		err = explainNoRecovery(ctx, f)
	}
	if !errors.As(err, &lost) {
		return nil, err
	}
	if err := guardMounted(f, opts.Gone, false); err != nil {
		return nil, err
	}
	if err := f.RunStage("data", func(event.Sink) error { return checkAllData(ctx, f, "") }); err != nil {
		return nil, err
	}
	p, err := chooseSurvivor(f, lost.Left, opts.From)
	if err != nil {
		return nil, err
	}
	p.Voters, p.GivenUp = lost.Total, opts.Gone
	return p, guardSurvivorKeys(ctx, f, controlPlaneNamed(f, p.Survivor))
}

// explainNoRecovery returns why no recovery takes place although the quorum is not lost permanently: etcd has a leader,
// no member answers, or a majority can still start. The result is never nil.
func explainNoRecovery(ctx context.Context, f *fleet.Fleet) error {
	answers, err := guardLeader(ctx, f)
	if err != nil {
		return err
	}
	if !answers {
		return journal.RecoveryError(exit.Failed, "no etcd member answers on any control plane that does",
			"start one: systemctl start containerd kubelet on a machine that has /var/lib/etcd/member; "+
				"slipway restore makes a cluster of a backup where no data is left")
	}
	return journal.RecoveryError(exit.Failed,
		"etcd has no leader, but a majority of its members have data that they can start from, on machines that answer",
		"they come to a quorum by themselves once they run and reach each other: "+
			"see to ports 2379 and 2380 between them, and slipway apply starts what does not run. "+
			"A member that is lost all the same is named with --gone")
}

// guardLeader returns an error if any member knows a leader. answers reports whether any member answers.
func guardLeader(ctx context.Context, f *fleet.Fleet) (answers bool, err error) {
	for _, m := range f.AllControlPlanes() {
		if m.Host == nil || m.Facts.Cluster != f.Certs.ClusterID() {
			continue
		}
		_, leader, err := admin.AskMember(ctx, f, m)
		if err == nil && leader {
			return true, journal.RecoveryError(exit.Failed, "etcd has its quorum: there is nothing to recover",
				"slipway status shows what is wrong; slipway apply mends it, and replaces control planes that are gone")
		}
		answers = answers || err == nil
	}
	return answers, nil
}

// openRecovery connects to the control planes, and returns the unfinished recovery, or nil if there is none.
// It refuses a control plane of another cluster, unless gone names it.
func openRecovery(ctx context.Context, f *fleet.Fleet, mode mode, gone []string) (*journal.Recovery, error) {
	if err := journal.GuardRestore(f); err != nil { // a restore is replacing the data of all control planes
		return nil, err
	}
	kept := new(journal.Recovery)
	begun, err := f.Dir.Get(journal.RecoveryFile, kept)
	if err != nil {
		return nil, err
	}
	err = mode.connect(ctx, f, kept, gone)
	if errors.Is(err, statedir.ErrEmpty) {
		err = journal.RecoveryError(exit.Failed,
			f.Cluster.StateDir+" knows no cluster, and no control plane that answers has its keys",
			"run it where the cluster is applied from: its state directory holds the keys to etcd")
	}
	if !begun {
		return nil, err
	}
	return kept, err
}

// controlPlaneNamed returns the declared or former control plane with that name, or nil.
func controlPlaneNamed(f *fleet.Fleet, name string) *fleet.Machine {
	for _, m := range f.AllControlPlanes() {
		if m.Node.Name == name {
			return m
		}
	}
	return nil
}

// guardMounted refuses to count a member as lost because its data is missing, unless the user has named it with --gone.
// Its disk may only be unmounted, and may hold the latest writes. unfinished is whether a recovery has begun.
func guardMounted(f *fleet.Fleet, givenUp []string, unfinished bool) error {
	var missing []string
	for _, m := range f.AllControlPlanes() {
		if m.Host != nil && m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.EtcdData == node.EtcdDataMissing &&
			!slices.Contains(givenUp, m.Node.Name) {
			if err := admin.GuardUnbound(m); err != nil {
				return journal.RecoveryError(refusalCode(unfinished), err.Error(), layout.BindEtcdRemedy)
			}
			missing = append(missing, m.Node.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return journal.RecoveryError(refusalCode(unfinished),
		"the etcd data of "+fleet.JoinWithAnd(missing)+" is missing: is the disk mounted?",
		admin.MountHint+"If it is lost for good, say so with --gone "+strings.Join(missing, ","))
}
