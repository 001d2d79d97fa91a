package schedule

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/pki"
)

// Source describes the control plane that [CreateArchive] backs up, and what else goes into the archive.
type Source struct {
	Node       string
	Member     *etcd.Client
	Cluster    archive.Cluster
	Certs      *pki.Set            // the cluster's keys, which Files are checked against; nil skips the check
	Kubernetes string              // version of the cluster
	Slipway    string              // version of this program
	Spec       []byte              // the cluster file
	Files      map[string][]byte   // contents of pki.ArchivedPaths on the machine
	Recipients []archive.Recipient // who can decrypt the archive, besides the holders of the cluster's backup key

	Temp          string     // directory for the copy that [etcd.PassSnapshot] needs; "" for that of the archive
	Sink          event.Sink // gets the progress; optional
	WithoutQuorum bool       // Member's data is wanted, even if it may be stale
	// Uncompared, if set, accepts a snapshot that no attempt could compare with Member's data, and gets the reason.
	Uncompared func(why error)
	// FromFiles, if set, writes the packed snapshot in the place of Member.
	FromFiles func(io.Writer) error
	// DataMayBeOlder says that the data may be from before Files and Kubernetes. The manifest then has the versions that
	// the data tells, and no keyring, so that a restore reads the data with every retired key.
	DataMayBeOlder bool
}

// scratchPrefix starts the names of the temporary directories in which archives are made.
const scratchPrefix = ".slipway-backup-"

// snapshotAttempts is how many snapshots are tried if the member compacts meanwhile. Kubernetes compacts every five
// minutes.
const snapshotAttempts = 3

// CreateArchive streams an etcd snapshot from the source into an archive, atomically writes that to path, and returns its
// whole manifest. It is encrypted to the recipients and to the cluster's backup key. It fails if the member has no
// quorum, because its data could be stale.
func CreateArchive(ctx context.Context, from Source, path string) (m archive.Manifest, err error) {
	keys, err := from.rebuildKeys()
	if err != nil {
		return m, err
	}
	c := archive.Contents{Spec: from.Spec, Secrets: from.Files}
	if c.Signer, err = keys.CASigner(); err != nil {
		return m, err
	}
	if c.Recipients, err = WithClusterKey(from.Recipients, keys); err != nil {
		return m, err
	}
	from.Temp = cmp.Or(from.Temp, filepath.Dir(path))
	for attempt := 1; ; attempt++ {
		var size int64
		if c.Manifest, size, err = from.describe(ctx, keys); err != nil {
			return m, err
		}
		isLast := attempt == snapshotAttempts
		c.Snapshot = func(to io.Writer, m *archive.Manifest) error {
			found, err := from.snapshot(ctx, to, size, &m.Versions)
			m.Etcd.Revision, m.Etcd.CompactRevision, m.Etcd.HashKV = found.Revision, found.Compacted, found.Sum
			m.Snapshot = archive.Snapshot(found.Checksum)
			if isLast && from.Uncompared != nil && errors.Is(err, etcd.ErrCompacted) {
				from.Uncompared(err)
				return nil
			}
			return err
		}
		if m, err = archive.Create(path, c); isLast || !errors.Is(err, etcd.ErrCompacted) {
			return m, err
		}
	}
}

// WithClusterKey returns the recipients, and the cluster's backup key of the same kind.
func WithClusterKey(recipients []archive.Recipient, keys *pki.Set) ([]archive.Recipient, error) {
	text, err := keys.BackupRecipient(slices.ContainsFunc(recipients, archive.Recipient.IsPostQuantum))
	if err != nil {
		return nil, err
	}
	own, err := archive.ParseRecipient(text)
	return append(slices.Clip(recipients), own), err
}

// describe returns the fields of the manifest that are known before the snapshot, and the size of the member's database.
func (from Source) describe(ctx context.Context, keys *pki.Set) (_ archive.Manifest, size int64, _ error) {
	m := archive.Manifest{
		Taken: time.Now().UTC().Truncate(time.Second), Cluster: from.Cluster, Node: from.Node,
		Versions: archive.Versions{Kubernetes: from.Kubernetes, Slipway: from.Slipway},
	}
	if !from.DataMayBeOlder {
		m.Keyring = DescribeKeyring(keys)
	}
	if from.FromFiles != nil {
		return m, 0, nil
	}
	listMembers := from.Member.KnownMembers
	if !from.WithoutQuorum {
		if err := from.Member.CheckHealthy(ctx); err != nil {
			return m, 0, err
		}
		listMembers = from.Member.Members
	}
	status, err := from.Member.Status(ctx)
	if err != nil {
		return m, 0, err
	}
	members, err := listMembers(ctx)
	if err != nil {
		return m, 0, err
	}
	m.Versions.Etcd, m.Etcd = status.Version, archive.Etcd{Cluster: hex(status.ClusterID), Member: hex(status.ID)}
	if status.Storage != "" && !kubeversion.SameMinor(status.Storage, status.Version) { // etcd changes its version, and the older one reads this
		m.Versions.Etcd = status.Storage
	}
	for _, e := range members {
		m.Etcd.Members = append(m.Etcd.Members,
			archive.Member{ID: hex(e.ID), Name: e.Name, Peer: e.Peer, Client: e.Client, Learner: e.Learner})
	}
	return m, status.DBSize, nil
}

// snapshot writes a checked and packed snapshot into to. size is about its unpacked size, or 0. It corrects versions.
func (from Source) snapshot(ctx context.Context, to io.Writer, size int64, versions *archive.Versions) (etcd.Passed, error) {
	p := etcd.Passage{To: to, Temp: from.Temp}
	if from.Sink != nil {
		p.Progress = event.Meter(event.On(from.Sink, from.Node, ""), "snapshot", size)
	}
	if from.DataMayBeOlder {
		p.Read = func(path string) {
			found, _ := etcd.InspectSnapshot(path) // data with an unreadable Node is worth keeping, too
			versions.Kubernetes, versions.Etcd = cmp.Or(found.Kubernetes(), versions.Kubernetes), cmp.Or(versions.Etcd, found.Storage)
		}
	}
	if from.FromFiles != nil {
		return etcd.PassSnapshot(p, from.FromFiles)
	}
	return from.Member.StreamSnapshot(ctx, p)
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
