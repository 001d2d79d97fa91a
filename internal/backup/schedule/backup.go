// Package schedule runs the scheduled backups of a cluster, and their verification, on the control planes. A lock in
// etcd lets one control plane run at a time. The package also creates, names, lists and prunes archives for the backup
// commands.
package schedule

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/pki"
)

// BackupNow creates an archive in the machine's directory, for a command that needs one. It writes nothing to etcd and
// does not use the object store, so it waits for neither. It does not count as a scheduled backup.
func (m *Runner) BackupNow(ctx context.Context) (*Run, error) {
	h, err := m.readHistory(ctx)
	if err != nil {
		return nil, err
	}
	t := &Run{Node: m.Settings.Node, Began: time.Now().UTC()}
	dir := store.Dir(m.Settings.Directory)
	if err := m.take(ctx, t, h, requestedMark, func(path string) error { return m.keep(ctx, dir, t, h, path) }); err != nil {
		return nil, err
	}
	if CheckDeclaration([]byte(m.Settings.Spec)) == nil { // this machine may never get a scheduled turn that prunes
		m.retain(ctx, dir, t, h)
	}
	t.finish(nil)
	return t, updateHistoryFile(m.History, History{Requested: t})
}

// takeAndStore creates an archive and writes it to every store, even if some stores fail.
func (m *Runner) takeAndStore(ctx context.Context, t *Run, h History) error {
	stores, storesErr := m.Settings.Stores(m.Credentials)
	if storesErr != nil { // the directory does not depend on it
		stores = []store.Store{store.Dir(m.Settings.Directory)}
	}
	return m.take(ctx, t, h, "", func(path string) error {
		flaw := CheckDeclaration([]byte(m.Settings.Spec)) // such an archive is kept for its data, and replaces no older one
		errs := []error{storesErr, flaw}
		for _, s := range stores {
			if err := m.keep(ctx, s, t, h, path); err != nil {
				errs = append(errs, err)
				continue
			}
			if store.IsLocal(s) {
				m.deleteRetried(ctx, s, t, h)
			}
			if flaw == nil {
				m.retain(ctx, s, t, h)
			}
		}
		return errors.Join(append(errs, ctx.Err())...)
	})
}

// take creates an archive in a temporary file, describes it in t, and calls save with its path. mark ends the
// archive's name, so that names sort by time.
func (m *Runner) take(ctx context.Context, t *Run, h History, mark string, save func(path string) error) (err error) {
	recipients, err := m.Settings.recipients()
	if err != nil {
		return err
	}
	dir, err := m.scratch()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	status, err := m.Member.Status(ctx)
	if err != nil {
		return err
	}
	if err := m.makeRoom(ctx, t, h, m.folder(), "a backup", 2*status.DBSize); err != nil { // the snapshot, and the archive
		return err
	}
	t.Archive = strings.TrimSuffix(ArchiveName(m.Settings.Cluster.Name, t.Began), Extension) + mark + Extension
	path := dir.Path(t.Archive)
	made, err := CreateArchive(ctx, Source{
		Node: m.Settings.Node, Member: m.Member, Cluster: m.Settings.Cluster, Kubernetes: m.Kubernetes, Slipway: m.Slipway,
		Spec: []byte(m.Settings.Spec), Files: m.Files, Recipients: recipients, Sink: m.Sink,
	}, path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	t.Bytes, t.Revision, t.Writer = info.Size(), made.Etcd.Revision, made.Etcd.Cluster
	return save(path)
}

// deleteRetried deletes the archive that a failed run has left in s for the same turn of the schedule, which t replaces.
// While the object store is away, the hourly attempts would otherwise push out the backups of earlier days.
func (m *Runner) deleteRetried(ctx context.Context, s store.Store, t *Run, h History) {
	failed := m.failedSince(h.Backup)
	if failed == nil || len(failed.Places) == 0 {
		return
	}
	if due, err := m.due(ctx, m.Settings.Schedule, failed); err != nil || due {
		return
	}
	for _, a := range m.expendable(ctx, h) {
		if a.Name == failed.Archive && s.Delete(ctx, a.Name) == nil {
			t.Deleted = append(t.Deleted, a.Path)
		}
	}
}

// lastScheduled returns the name of this machine's last successful scheduled backup, or "".
func (m *Runner) lastScheduled() string {
	if own, _ := readHistoryFile(m.History); own.Backup != nil {
		return own.Backup.Archive
	}
	return ""
}

// retention returns the policy that keeps the archive called made, and the newest keep.
func (m *Runner) retention(ctx context.Context, h History, made string, keep int) (Retention, error) {
	owner, err := m.owner(ctx)
	if err != nil {
		return Retention{}, fmt.Errorf("it is not known which are this cluster's own: %w", err)
	}
	operation, err := os.ReadFile(m.Operation)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return Retention{}, err
	}
	return h.Retention(owner, made, keep, m.Settings.Verify != "").During(operation), nil
}

// retain prunes old archives in s. It notes failures in t without failing the run: the next control plane would only
// make another archive.
func (m *Runner) retain(ctx context.Context, s store.Store, t *Run, h History) {
	policy, err := m.retention(ctx, h, t.Archive, m.Settings.Retain)
	if err != nil {
		t.NotPruned = append(t.NotPruned, fmt.Sprintf("%s: no backup is deleted: %v", s.Path(""), err))
		return
	}
	deleted, withheld, err := Prune(ctx, s, policy)
	t.Deleted = append(t.Deleted, deleted...)
	if withheld != "" {
		t.NotPruned = append(t.NotPruned, withheld)
	}
	if err != nil {
		t.NotPruned = append(t.NotPruned, fmt.Sprintf("%s: not all backups that were to go are deleted: %v", s.Path(""), err))
	}
}

// keep writes the archive at path to s, and adds that place to t. In a directory, it makes room first.
func (m *Runner) keep(ctx context.Context, s store.Store, t *Run, h History, path string) error {
	if store.IsLocal(s) {
		if err := m.makeRoom(ctx, t, h, s.Path(""), "the backup", t.Bytes); err != nil {
			return err
		}
	}
	if err := store.PutVerified(ctx, s, t.Archive, path); err != nil {
		return err
	}
	t.Places = append(t.Places, s.Path(t.Archive))
	return nil
}

// scratch creates a temporary directory, and deletes those that killed runs have left.
func (m *Runner) scratch() (*scratch.Dir, error) {
	if err := durable.MkdirAll(m.folder(), 0o700); err != nil {
		return nil, err
	}
	return scratch.New(m.folder(), scratchPrefix)
}

// owner returns the [Owner] for this machine's cluster.
func (m *Runner) owner(ctx context.Context) (Owner, error) {
	certs, err := pki.FromCACertificate(m.Files[layout.PKI+"/ca.crt"])
	if keyring := m.Files[pki.KeyringPath]; len(keyring) > 0 {
		certs, err = pki.FromKeyring(keyring)
	}
	if err != nil {
		return Owner{}, err
	}
	if err := certs.SetClusterID(m.Settings.Cluster.ID); err != nil {
		return Owner{}, err
	}
	return ReadOwner(ctx, m.Member, certs)
}

func (m *Runner) folder() string { return filepath.Dir(m.History) }
