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
	"strconv"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/pki"
)

// Source describes the control plane that [CreateArchive] backs up, and what else goes into the archive.
type Source struct {
	Node       string
	Member     *etcd.Client
	Cluster    archive.Cluster
	Certs      *pki.Set          // the cluster's keys, which Files are checked against; nil skips the check
	Kubernetes string            // version of the cluster
	Slipway    string            // version of this program
	Spec       []byte            // the cluster file
	Files      map[string][]byte // contents of pki.ArchivedPaths on the machine
	Recipients []archive.Recipient
}

// scratchPrefix starts the names of the temporary directories in which archives are made.
const scratchPrefix = ".slipway-backup-"

// CreateArchive takes an etcd snapshot from the source, atomically writes an archive to path, and returns its manifest. It fails
// if the member has no quorum, because its data could be stale.
func CreateArchive(ctx context.Context, from Source, path string) (m archive.Manifest, err error) {
	keys, err := from.rebuildKeys()
	if err != nil {
		return m, err
	}
	signer, err := keys.CASigner()
	if err != nil {
		return m, err
	}
	if err := from.Member.CheckHealthy(ctx); err != nil {
		return m, err
	}
	dir, err := scratch.New(filepath.Dir(path), scratchPrefix)
	if err != nil {
		return m, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	status, err := from.Member.Status(ctx)
	if err != nil {
		return m, err
	}
	members, err := from.Member.Members(ctx)
	if err != nil {
		return m, err
	}
	now := time.Now().UTC().Truncate(time.Second)
	snapshot := dir.Path("etcd.db")
	taken, err := from.Member.SnapshotVerified(ctx, snapshot)
	if err != nil {
		return m, err
	}
	m = archive.Manifest{
		Taken: now, Cluster: from.Cluster, Node: from.Node, Keyring: DescribeKeyring(keys),
		Versions: archive.Versions{Kubernetes: from.Kubernetes, Etcd: status.Version, Slipway: from.Slipway},
		Etcd: archive.Etcd{
			Cluster: hex(status.ClusterID), Member: hex(status.ID),
			Revision: taken.Revision, CompactRevision: taken.Compacted, HashKV: taken.Hash,
		},
	}
	for _, e := range members {
		m.Etcd.Members = append(m.Etcd.Members,
			archive.Member{ID: hex(e.ID), Name: e.Name, Peer: e.Peer, Client: e.Client, Learner: e.Learner})
	}
	return archive.Create(path, archive.Contents{Manifest: m, Spec: from.Spec, Secrets: from.Files, Recipients: from.Recipients, Signer: signer, Snapshot: snapshot})
}

// rebuildKeys returns the keys in from.Files. It returns an error if they are incomplete, belong to another cluster,
// or have been replaced by a rotation.
func (from Source) rebuildKeys() (*pki.Set, error) {
	set, err := pki.Rebuild(map[string]map[string][]byte{from.Node: from.Files})
	switch {
	case err != nil:
		return nil, fmt.Errorf("the keys on %s: %w", from.Node, err)
	case from.Certs == nil:
	case set.CAStatuses()[from.Certs.CAHash()] == pki.CAUnknown && from.Certs.CAStatuses()[set.CAHash()] == pki.CAUnknown:
		return nil, fmt.Errorf("the keys on %s are of another cluster than %s (%s)",
			from.Node, from.Cluster.Name, from.Cluster.ID)
	case from.Certs.Supersedes(set):
		return nil, fmt.Errorf("%s has missed a rotation of keys: `slipway apply` gives it the new ones", from.Node)
	}
	return set, nil
}

// DescribeKeyring returns what the manifest of an archive with these keys says about them.
func DescribeKeyring(keys *pki.Set) (k archive.Keyring) {
	if k.Serial = keys.Serial(); k.Serial > 0 {
		for _, key := range keys.EncryptionKeys() {
			k.EncryptionKeys = append(k.EncryptionKeys, key.Name)
		}
	}
	return k
}

func hex(id uint64) string { return strconv.FormatUint(id, 16) }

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
