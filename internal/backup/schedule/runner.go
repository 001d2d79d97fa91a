package schedule

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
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
	Sink        event.Sink        // gets the progress of a backup; optional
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
//
// Whether a backup is due or not, it deletes old archives if the disk nears the kubelet's eviction threshold.
func (m *Runner) Backup(ctx context.Context) (*Run, error) {
	h, err := m.awaitHistory(ctx)
	if ctx.Err() != nil { // the timer was stopped, or the machine shuts down
		return nil, nil //nolint:nilerr // nothing has failed
	}
	if err == nil {
		_ = m.makeRoom(ctx, new(Run), h, m.Settings.Directory, "", 0) // a backup that is due reports a lack of room
	}
	return m.runIfDue(ctx, KindBackup, m.Settings.Schedule, m.takeAndStore)
}

// awaitHistory reads the cluster's history, and waits up to quorumTimeout for etcd. At boot, the timer catches up before
// etcd runs.
func (m *Runner) awaitHistory(ctx context.Context) (h History, err error) {
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	err = wait.Wait(ctx, event.Discard, wait.Condition{Name: "etcd has a quorum", Test: func(ctx context.Context) (err error) {
		h, err = m.readHistory(ctx)
		return err
	}})
	return h, err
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
			retries := kind == KindBackup && m.failedSince(h.Backup) != nil
			if done = !due && !retries; done {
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

// failedSince returns this machine's last failed backup, or nil if there is none that began after good.
func (m *Runner) failedSince(good *Run) *Run {
	own, _ := readHistoryFile(m.History) // the run fails when it writes that file
	if failed := own.FailedBackup; failed != nil && failed.newer(good, time.Now()) {
		return failed
	}
	return nil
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
	// FirstRunDelay is the time from the start of the timer to its first run, which makes the backup that is missing.
	FirstRunDelay = 10 * time.Minute
	// quorumTimeout limits the wait for etcd before a backup.
	quorumTimeout = 5 * time.Minute
	// RunTimeout limits one backup or verification, counted from when it gets the lock.
	RunTimeout = 2 * time.Hour
	// lockTimeout limits the wait for the lock. All timers fire at once, so it must outlast two runs that hang.
	lockTimeout = 2*RunTimeout + time.Hour
	grace       = 5 * time.Minute
	// ServiceTimeout limits the whole process: the wait for the lock, the run, and the cleanup.
	ServiceTimeout = quorumTimeout + lockTimeout + RunTimeout + 2*grace
)

// Kind is the kind of a scheduled run: backup or verification.
type Kind int

// The kinds of scheduled runs.
const (
	KindBackup Kind = iota // creates an archive
	KindVerify             // verifies the newest archive
)

// last returns the last successful run of kind k, or nil.
func (k Kind) last(h History) *Run {
	if k == KindVerify {
		return h.Verification
	}
	return h.Backup
}

// history returns a history that holds only t.
func (k Kind) history(t *Run) History {
	switch {
	case k == KindVerify && t.Error != "" && t.BadArchive:
		return History{FailedVerification: t, BadVerification: t}
	case k == KindVerify && t.Error != "":
		return History{FailedVerification: t}
	case k == KindVerify:
		return History{Verification: t}
	case t.Error != "":
		return History{FailedBackup: t}
	}
	return History{Backup: t}
}

// RecordStartFailure records in the history file at path that a run on node failed with err before it could start. It does not
// write to etcd, which may be unreachable. It returns the failed run, and any error from writing the file.
func (k Kind) RecordStartFailure(path, node string, err error) (*Run, error) {
	t := &Run{Node: node, Began: time.Now().UTC()}
	t.finish(err)
	return t, updateHistoryFile(path, k.history(t))
}

// Paths on a control plane: the backup settings, the object store's credentials, and the local [History].
const (
	SettingsPath    = layout.Settings + "/backup.json"
	CredentialsPath = layout.Settings + "/s3-credentials" // in the form of AWS's shared credentials
	HistoryPath     = layout.Home + "/backup/last.json"
)

// SettingsVersion is the format version of [Settings] that this program writes and reads.
const SettingsVersion = 1

// Settings configures scheduled backups on one control plane. It is stored at [SettingsPath] and holds no secrets.
type Settings struct {
	Version    int             `json:"version"`
	Node       string          `json:"node"`
	Etcd       string          `json:"etcd"` // URL of the machine's own member
	Cluster    archive.Cluster `json:"cluster"`
	Kubernetes string          `json:"kubernetes"`       // version declared
	Schedule   string          `json:"schedule"`         // when to back up, as a systemd calendar expression
	Verify     string          `json:"verify,omitempty"` // when to verify, likewise; "" for never
	Retain     int             `json:"retain"`           // how many archives to keep
	Recipients []string        `json:"recipients"`
	Directory  string          `json:"directory"`
	Bucket     *store.Bucket   `json:"s3,omitempty"`
	Spec       string          `json:"spec"` // the cluster file
	// Eviction has the kubelet's thresholds, by a directory on the file system that each applies to.
	Eviction map[string]config.DiskThreshold `json:"eviction,omitempty"`
}

// Encode returns s as JSON for [ReadSettings]. Equal settings give equal bytes.
func (s Settings) Encode() ([]byte, error) {
	s.Version = SettingsVersion
	text, err := json.MarshalIndent(s, "", "  ")
	return append(text, '\n'), err
}

// ReadSettings reads the settings file at path. The error wraps [fs.ErrNotExist] if the machine has no scheduled
// backups.
func ReadSettings(path string) (s Settings, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return s, err
	}
	if err := format.Check(text, "version", SettingsVersion); err != nil {
		return s, fmt.Errorf("%s %w: apply the cluster's file again", path, err)
	}
	in := json.NewDecoder(bytes.NewReader(text))
	in.DisallowUnknownFields()
	if err := in.Decode(&s); err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

// Stores returns the stores that archives are written to: the local directory, and then the bucket if there is one.
// credentials is the path of the bucket's credentials file.
func (s Settings) Stores(credentials string) ([]store.Store, error) {
	out := []store.Store{store.Dir(s.Directory)}
	if s.Bucket == nil {
		return out, nil
	}
	objects, err := store.S3(*s.Bucket, credentials)
	if err != nil {
		return nil, err
	}
	return append(out, objects), nil
}

func (s Settings) recipients() (out []archive.Recipient, err error) {
	for _, text := range s.Recipients {
		r, err := archive.ParseRecipient(text)
		if err != nil {
			return nil, err
		}
		out = append(out, r)
	}
	return out, nil
}

// IsDue reports whether the systemd calendar expression schedule has elapsed between since and now. It runs
// systemd-analyze.
func IsDue(ctx context.Context, schedule string, since time.Time) (bool, error) {
	ask := NextElapseCommand(schedule, since)
	said, err := exec.CommandContext(ctx, ask[0], ask[1:]...).Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return false, fmt.Errorf("systemd does not take the schedule %q: %s", schedule, exit.Stderr)
	}
	if err != nil {
		return false, err
	}
	next, err := ParseNextElapse(string(said))
	if err != nil {
		return false, fmt.Errorf("schedule %q: %w", schedule, err)
	}
	return !next.IsZero() && !next.After(time.Now()), nil
}

// NextElapseCommand returns the systemd-analyze command line that prints when schedule next elapses after since. Run it
// on a control plane: other machines may lack systemd or have another time zone.
func NextElapseCommand(schedule string, since time.Time) []string {
	const form = "2006-01-02 15:04:05 MST"
	return []string{"env", "LC_ALL=C", "SYSTEMD_COLORS=0", "systemd-analyze", "calendar", "--base-time=" + since.UTC().Format(form), "--", schedule}
}

// ParseNextElapse parses the output of the command from [NextElapseCommand], and returns the time in UTC. It returns the
// zero time if the schedule never elapses again.
func ParseNextElapse(said string) (time.Time, error) {
	for _, line := range []string{`(?m)^\s*\(in UTC\): \w+ (\S+ \S+) UTC$`, `(?m)^\s*Next elapse: \w+ (\S+ \S+) UTC$`} {
		if found := regexp.MustCompile(line).FindStringSubmatch(said); found != nil {
			return time.Parse(time.DateTime, found[1])
		}
	}
	if regexp.MustCompile(`(?m)^\s*Next elapse: never$`).MatchString(said) {
		return time.Time{}, nil
	}
	return time.Time{}, fmt.Errorf("systemd-analyze calendar said nothing that is known: %q", said)
}
