package schedule

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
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
