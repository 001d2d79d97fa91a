package schedule

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/etcd"
)

// Run is the record of one scheduled backup or verification, successful or not.
type Run struct {
	Node       string       `json:"node"`
	Began      time.Time    `json:"began"`
	Seconds    float64      `json:"seconds"`
	Archive    string       `json:"archive,omitempty"` // file name
	Sums       archive.Sums `json:"sums,omitzero"`     // identifies the verified archive, whatever its name
	Writer     string       `json:"writer,omitempty"`  // etcd cluster ID in the new archive
	Places     []string     `json:"places,omitempty"`  // paths and URLs of the archive
	Bytes      int64        `json:"bytes,omitempty"`
	Revision   int64        `json:"revision,omitempty"`
	Deleted    []string     `json:"deleted,omitempty"` // older archives that retention deleted
	NotPruned  []string     `json:"kept,omitempty"`    // stores where retention was skipped or failed, and why
	Verified   string       `json:"found,omitempty"`   // summary of what was verified
	Unverified []string     `json:"open,omitempty"`    // what could not be verified
	Error      string       `json:"error,omitempty"`
	BadArchive bool         `json:"against,omitempty"` // verification failed because of the archive itself
}

// maxMessages limits each list of messages in a [Run].
const maxMessages = 20

// sanitize makes the texts safe to store and print. Some come from archives, programs and servers.
func (t *Run) sanitize() {
	t.Node, t.Archive, t.Verified, t.Error = sanitize.Line(t.Node), sanitize.Line(t.Archive), sanitize.Line(t.Verified), sanitize.Line(t.Error)
	t.Unverified, t.NotPruned = sanitize.Lines(t.Unverified, maxMessages), sanitize.Lines(t.NotPruned, maxMessages)
}

// History holds the last successful and the last failed backup and verification, of one machine or of the cluster. A
// field is nil if there was no such run. History holds no secrets.
type History struct {
	Backup             *Run  `json:"made,omitempty"` // the last successful backup
	FailedBackup       *Run  `json:"makeFailed,omitempty"`
	Requested          *Run  `json:"requested,omitempty"` // the last backup that a command has asked this machine for
	Verification       *Run  `json:"proven,omitempty"`    // the last successful verification
	FailedVerification *Run  `json:"proofFailed,omitempty"`
	BadVerification    *Run  `json:"badArchive,omitempty"` // the last verification that found a bad archive
	lost               error // why the stored history could not be decoded
}

// runs returns the fields of h that hold runs.
func (h *History) runs() []**Run {
	return []**Run{&h.Backup, &h.FailedBackup, &h.Requested, &h.Verification, &h.FailedVerification, &h.BadVerification}
}

// Merge replaces each run in h with the one from other, if that is newer. A run dated in the future counts as older
// than one that is not.
func (h *History) Merge(other History) {
	now, theirs := time.Now(), other.runs()
	for i, ours := range h.runs() {
		if run := *theirs[i]; run != nil && run.newer(*ours, now) {
			*ours = run
		}
	}
}

// Newest returns the last run that has stored an archive, or nil. That may be one whose upload has failed.
func (h History) Newest() (newest *Run) {
	for _, run := range []*Run{h.Backup, h.Requested, h.FailedBackup} {
		stored := run != nil && (run.Error == "" || len(run.Places) > 0)
		if stored && run.newer(newest, time.Now()) {
			newest = run
		}
	}
	return newest
}

// UnresolvedBadArchive returns the last verification that found a bad archive, or nil if one has passed since. A
// verification that fails for another reason resolves nothing.
func (h History) UnresolvedBadArchive() *Run {
	if bad := h.BadVerification; bad != nil && bad.newer(h.Verification, time.Now()) {
		return bad
	}
	return nil
}

// named reports whether the last successful or failed backup used this archive name.
func (h History) named(archive string) bool {
	return h.Backup != nil && h.Backup.Archive == archive || h.FailedBackup != nil && h.FailedBackup.Archive == archive
}

// DecodeHistory parses a [History] from JSON and sanitizes its texts. Empty input gives an empty history.
func DecodeHistory(text []byte) (h History, err error) {
	if len(text) == 0 {
		return h, nil
	}
	if err := json.Unmarshal(text, &h); err != nil {
		return h, fmt.Errorf("what is kept of backups: %w", err)
	}
	for _, run := range h.runs() {
		if *run != nil { // any control plane may have written it
			(*run).sanitize()
		}
	}
	return h, nil
}

// readHistoryFile reads the history at path. A missing or corrupt file gives an empty history, and is rewritten later.
func readHistoryFile(path string) (History, error) {
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return History{}, err
	}
	h, err := DecodeHistory(text)
	if err != nil {
		return History{}, nil //nolint:nilerr // see above
	}
	return h, nil
}

// updateHistoryFile merges add into the history at path, and replaces the file atomically.
func updateHistoryFile(path string, add History) error {
	h, err := readHistoryFile(path)
	if err != nil {
		return err
	}
	h.Merge(add)
	text, err := json.MarshalIndent(h, "", "  ")
	if err != nil {
		return err
	}
	if err := durable.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.WriteFile(path, append(text, '\n'), 0o600)
}

// Keys in etcd, outside the prefix of Kubernetes.
const (
	turnKey = "/slipway/backup/turn" // lock, held by the control plane that runs
	lastKey = "/slipway/backup/last" // the cluster's History
)

// ReadHistory reads the cluster's backup history from etcd. It reads the member's local copy, which may be stale.
func ReadHistory(ctx context.Context, member *etcd.Client) (History, error) {
	text, err := member.Get(ctx, lastKey, true)
	if err != nil {
		return History{}, err
	}
	return DecodeHistory(text)
}

// readHistory reads the cluster's history with a quorum. A corrupt history is not an error: it is rewritten after the
// run.
func (m *Runner) readHistory(ctx context.Context) (History, error) {
	text, err := m.Member.Get(ctx, lastKey, false)
	if err != nil {
		return History{}, err
	}
	h, err := DecodeHistory(text)
	if err != nil {
		return History{lost: err}, nil
	}
	return h, nil
}

// updateHistory merges add into the cluster's history, even if ctx has ended. It reads the history again, because a
// slow run may have lost the lock.
func (m *Runner) updateHistory(ctx context.Context, add History) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	h, err := m.readHistory(ctx)
	if err != nil {
		return err
	}
	h.Merge(add)
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	return m.Member.Put(ctx, lastKey, text)
}
