// Package recovery makes a cluster of the one etcd member that is left of a lost quorum.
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
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// Options says what the user knows about the lost members.
type Options struct {
	From string   // the control plane whose member survives; "" for the one with the latest data
	Gone []string // control planes whose members are lost for good; on a machine of a cluster that is made by hand, all others
	// Shown is when a run before found that quorum is lost, having waited for an election; zero for never. Soon after, one look will do.
	Shown time.Time
}

// patience returns how long to wait for an election.
func (how Options) patience() time.Duration {
	if !how.Shown.IsZero() && time.Since(how.Shown) < time.Minute {
		return 0
	}
	return admin.ElectionTimeout
}

// Plan checks whether etcd has lost its quorum for good, and chooses the member to recover from. It changes nothing. An unfinished
// recovery is returned with GoesOn set.
func Plan(ctx context.Context, f *fleet.Fleet, how Options) (*journal.Recovery, error) {
	mode := modeOf(f)
	kept, err := openRecovery(ctx, f, mode, how.Gone)
	if err != nil {
		return nil, err
	}
	return mode.plan(ctx, f, kept, how)
}

// findSurvivor resumes kept, or plans a new recovery if kept is nil.
func findSurvivor(ctx context.Context, f *fleet.Fleet, kept *journal.Recovery, how Options) (*journal.Recovery, error) {
	if kept != nil {
		return goOn(ctx, f, kept, how.From, slices.Concat(how.Gone, kept.GivenUp))
	}
	err := f.Stage("quorum", func(event.Sink) error { return admin.Guard(ctx, f, how.patience(), how.Gone...) })
	lost := new(admin.LostError)
	if err == nil {
		err = needsNone(ctx, f)
	}
	if !errors.As(err, &lost) {
		return nil, err
	}
	if err := guardMounted(f, how.Gone, false); err != nil {
		return nil, err
	}
	if err := f.Stage("data", func(event.Sink) error { return checkAll(ctx, f, "") }); err != nil {
		return nil, err
	}
	p, err := choose(f, lost.Left, how.From)
	if err == nil {
		p.Voters, p.GivenUp = lost.Total, how.Gone
	}
	return p, err
}

// needsNone returns an error that says why a cluster is not recovered although it has no leader, or that it has one.
func needsNone(ctx context.Context, f *fleet.Fleet) error {
	answers, err := guardLeader(ctx, f)
	if err != nil {
		return err
	}
	if !answers {
		return journal.RecoveryError(exit.Failed, "no etcd member answers on any control plane that does",
			"start one: systemctl start containerd kubelet on a machine that has /var/lib/etcd/member; slipway restore makes a cluster of a backup where no data is left")
	}
	return journal.RecoveryError(exit.Failed, "etcd has no leader, but a majority of its members have data that they can start from, on machines that answer",
		"they come to a quorum by themselves once they run and reach each other: see to ports 2379 and 2380 between them, and slipway apply starts what does not run. A member that is lost all the same is named with --gone")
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
		err = journal.RecoveryError(exit.Failed, f.Cluster.StateDir+" knows no cluster, and no control plane that answers has its keys",
			"run it where the cluster is applied from: its state directory holds the keys to etcd")
	}
	if !begun {
		return nil, err
	}
	return kept, err
}

func planeOf(f *fleet.Fleet, name string) *fleet.Machine {
	for _, m := range f.AllControlPlanes() {
		if m.Node.Name == name {
			return m
		}
	}
	return nil
}

// guardMounted refuses to count a member as lost because its data is missing, unless the user has named it with --gone: its disk may only
// be unmounted, and may hold the latest writes. half is whether a recovery is unfinished.
func guardMounted(f *fleet.Fleet, givenUp []string, half bool) error {
	var missing []string
	for _, m := range f.AllControlPlanes() {
		if m.Host != nil && m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.EtcdData == node.EtcdDataMissing && !slices.Contains(givenUp, m.Node.Name) {
			missing = append(missing, m.Node.Name)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return journal.RecoveryError(refusalCode(half), "the etcd data of "+fleet.List(missing)+" is missing: is the disk mounted?",
		admin.MountHint+"If it is lost for good, say so with --gone "+strings.Join(missing, ","))
}
