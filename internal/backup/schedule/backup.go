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

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/pki"
)

// takeAndStore creates an archive and writes it to every store, even if some stores fail.
func (m *Runner) takeAndStore(ctx context.Context, t *Run, h History) (err error) {
	recipients, err := m.Settings.recipients()
	if err != nil {
		return err
	}
	stores, storesErr := m.Settings.Stores(m.Credentials)
	if storesErr != nil { // the directory does not depend on it
		stores = []store.Store{store.Dir(m.Settings.Directory)}
	}
	dir, err := m.scratch()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	if err := m.roomToTake(ctx); err != nil {
		return err
	}
	t.Archive = ArchiveName(m.Settings.Cluster.Name, t.Began)
	path := dir.Path(t.Archive)
	made, err := CreateArchive(ctx, Source{
		Node: m.Settings.Node, Member: m.Member, Cluster: m.Settings.Cluster, Kubernetes: m.Kubernetes, Slipway: m.Slipway,
		Spec: []byte(m.Settings.Spec), Files: m.Files, Recipients: recipients,
	}, path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	t.Bytes, t.Revision, t.Writer = info.Size(), made.Etcd.Revision, made.Etcd.Cluster
	flaw := CheckDeclaration([]byte(m.Settings.Spec)) // such an archive is kept for its data, and replaces no older one
	errs := []error{storesErr, flaw}
	for _, s := range stores {
		if err := m.keep(ctx, s, t, path); err != nil {
			errs = append(errs, err)
			continue
		}
		t.Places = append(t.Places, s.Path(t.Archive))
		if flaw == nil {
			m.retain(ctx, s, t, h)
		}
	}
	return errors.Join(append(errs, ctx.Err())...)
}

// retain prunes old archives in s. It notes failures in t without failing the run: the next control plane would only
// make another archive.
func (m *Runner) retain(ctx context.Context, s store.Store, t *Run, h History) {
	owner, err := m.owner(ctx)
	if err != nil {
		t.NotPruned = append(t.NotPruned, fmt.Sprintf("%s: no backup is deleted, since it is not known which are this cluster's own: %v", s.Path(""), err))
		return
	}
	operation, err := os.ReadFile(m.Operation)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.NotPruned = append(t.NotPruned, fmt.Sprintf("%s: no backup is deleted: %v", s.Path(""), err))
		return
	}
	policy := h.Retention(owner, t.Archive, m.Settings.Retain, m.Settings.Verify != "").During(operation)
	deleted, withheld, err := Prune(ctx, s, policy)
	t.Deleted = append(t.Deleted, deleted...)
	if withheld != "" {
		t.NotPruned = append(t.NotPruned, withheld)
	}
	if err != nil {
		t.NotPruned = append(t.NotPruned, fmt.Sprintf("%s: not all backups that were to go are deleted: %v", s.Path(""), err))
	}
}

// keep writes the archive at path to s. For a directory, it checks the free space first.
func (m *Runner) keep(ctx context.Context, s store.Store, t *Run, path string) error {
	if store.IsLocal(s) {
		if err := m.room(s.Path(""), "the backup", t.Bytes); err != nil {
			return err
		}
	}
	return store.PutVerified(ctx, s, t.Archive, path)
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

// roomToTake checks that there is space for the snapshot and for one copy of it.
func (m *Runner) roomToTake(ctx context.Context) error {
	status, err := m.Member.Status(ctx)
	if err != nil {
		return err
	}
	return m.room(m.folder(), "a backup", 2*status.DBSize)
}

// room checks that the file system of path has the given bytes free, plus a reserve. path need not exist.
func (m *Runner) room(path, what string, bytes int64) error {
	return scratch.CheckFreeSpace(path, what, bytes, m.Free)
}
