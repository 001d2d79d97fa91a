package schedule

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/slipway/slipway/internal/client/etcd"
)

// Runner runs the scheduled backups and verifications on one control plane.
type Runner struct {
	Settings    Settings
	Member      *etcd.Client      // client of the local etcd member
	Files       map[string][]byte // contents of pki.ArchivedPaths on this machine
	Kubernetes  string            // running version
	Slipway     string            // version of this program
	Credentials string            // path of the object store's credentials
	History     string            // path of the local history file; its directory also holds temporary files
	Operation   string            // path of this machine's node.OperationFile
	// LeaderDelay is how long the etcd leader's machine waits, so that a follower gets the lock first. Zero means five
	// seconds.
	LeaderDelay time.Duration
	// ReadFiles returns a new value for Files. A run calls it when it has the lock, because a rotation may have
	// advanced during the wait. It may be nil.
	ReadFiles func() (map[string][]byte, error)
	// Due reports whether schedule has elapsed between since and now.
	Due func(ctx context.Context, schedule string, since time.Time) (bool, error)
	// Free returns the free bytes on the file system of path.
	Free func(path string) (int64, error)
	// VerifyArchive verifies the archive at path. keys is [Runner.Files], and quota is etcd's quota in bytes, which limits the
	// snapshot's size. An error that wraps [ErrNotVerified] does not mean that the archive is bad.
	VerifyArchive func(ctx context.Context, path string, keys map[string][]byte, quota int64) (Verification, error)
}

// Backup creates an archive, writes it to every store, and prunes old archives. It returns nil, nil if no backup is due,
// for example because another control plane has made it. A failed run is returned together with its error. The run is
// recorded on this machine and, if it got the lock, in etcd.
func (m *Runner) Backup(ctx context.Context) (*Run, error) {
	return m.runIfDue(ctx, KindBackup, m.Settings.Schedule, m.takeAndStore)
}

// runIfDue takes the lock in etcd, calls work if the schedule has elapsed, and records the result.
func (m *Runner) runIfDue(ctx context.Context, kind Kind, schedule string, work func(context.Context, *Run, History) error) (*Run, error) {
	t := &Run{Node: m.Settings.Node, Began: time.Now().UTC()}
	done := false
	err := m.yield(ctx)
	if err == nil {
		err = m.Member.WithLock(ctx, turnKey, etcd.LockTimeouts{Wait: lockTimeout, Work: RunTimeout, Grace: grace}, func(ctx context.Context) error {
			h, err := m.readHistory(ctx)
			if err != nil {
				return err
			}
			due, err := m.due(ctx, schedule, kind.last(h))
			if err != nil {
				return err
			}
			if done = !due; done {
				return nil
			}
			if m.ReadFiles != nil {
				if m.Files, err = m.ReadFiles(); err != nil {
					return err
				}
			}
			t.Began = time.Now().UTC()
			err = work(ctx, t, h)
			t.finish(err)
			return errors.Join(err, m.updateHistory(ctx, kind.history(t)))
		})
	}
	if err == nil && done {
		return nil, nil
	}
	t.finish(err)
	return t, errors.Join(err, updateHistoryFile(m.History, kind.history(t)))
}

// due reports whether the schedule has elapsed since the run before. It returns true if before is nil or is dated in
// the future.
func (m *Runner) due(ctx context.Context, schedule string, before *Run) (bool, error) {
	if before == nil || before.InFuture(time.Now()) {
		return true, nil
	}
	return m.Due(ctx, schedule, before.Began)
}

func (t *Run) finish(err error) {
	t.Seconds = time.Since(t.Began).Seconds()
	if err != nil {
		t.Error = err.Error()
	}
	t.sanitize()
}

// yield waits for [Runner.LeaderDelay] if the local etcd member is the leader and has followers.
func (m *Runner) yield(ctx context.Context) error {
	status, err := m.Member.Status(ctx)
	if err != nil {
		return err
	}
	members, err := m.Member.KnownMembers(ctx)
	if err != nil {
		return err
	}
	if status.ID != status.Leader || len(members) < 2 {
		return nil
	}
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(cmp.Or(m.LeaderDelay, defaultLeaderDelay)):
		return nil
	}
}

// Time limits of a scheduled run.
const (
	// defaultLeaderDelay is the default of [Runner.LeaderDelay].
	defaultLeaderDelay = 5 * time.Second
	// RunTimeout limits one backup or verification, counted from when it gets the lock.
	RunTimeout = 2 * time.Hour
	// lockTimeout limits the wait for the lock. All timers fire at once, so it must outlast two runs that hang.
	lockTimeout = 2*RunTimeout + time.Hour
	grace       = 5 * time.Minute
	// ServiceTimeout limits the whole process: the wait for the lock, the run, and the cleanup.
	ServiceTimeout = lockTimeout + RunTimeout + 2*grace
)
