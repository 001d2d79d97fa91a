package schedule

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// Owner identifies the archives that a cluster wrote and may delete. A restored copy shares the CA and the bucket with
// the original, but has another etcd cluster ID. So neither deletes the other's archives.
type Owner struct {
	Cluster  string                  // cluster ID, as in archive.Cluster
	CAs      map[string]pki.CAStatus // the cluster's present and former CAs, as pki.Set.CAStatuses returns them
	Writer   string                  // current etcd cluster ID, in hex
	Replaced []string                // etcd cluster IDs of the clusters that this one has replaced
	Spared   []string                // archives that are never deleted, by [archive.Sums.Secrets], which differs for each
}

// sparedPrefix begins the keys in etcd that name [Owner.Spared]. Each has a key of its own, so that no writer loses one.
const sparedPrefix = "/slipway/backup/spared/"

// ReadOwner returns the [Owner] for the cluster with these certificates. It asks member for the etcd cluster ID, the
// spared archives, and the clusters that were replaced.
func ReadOwner(ctx context.Context, member *etcd.Client, certs *pki.Set) (Owner, error) {
	status, err := member.Status(ctx)
	if err != nil {
		return Owner{}, err
	}
	o := Owner{Cluster: node.OriginalID(certs.ClusterID()), CAs: certs.CAStatuses(), Writer: hex(status.ClusterID)}
	if o.Spared, err = member.Names(ctx, sparedPrefix); err != nil {
		return o, err
	}
	text, err := member.Get(ctx, o.replacedKey(), false)
	if err != nil || text == nil {
		return o, err
	}
	if err := json.Unmarshal(text, &o.Replaced); err != nil {
		return o, fmt.Errorf("%s in etcd: %w", o.replacedKey(), err)
	}
	return o, nil
}

// Adopt records in etcd that this cluster has permanently replaced the one with the etcd cluster ID writer. From the
// next [ReadOwner] on, that writer's archives count as this cluster's own. It is idempotent.
func (o Owner) Adopt(ctx context.Context, member *etcd.Client, writer string) error {
	if slices.Contains(o.Replaced, writer) {
		return nil
	}
	text, err := json.Marshal(append(slices.Clone(o.Replaced), writer))
	if err != nil {
		return err
	}
	return member.Put(ctx, o.replacedKey(), text)
}

// Spare records in etcd that retention must never delete the archive of m, in any store and under any name. It does
// nothing for an archive of another cluster, and is idempotent.
func (o Owner) Spare(ctx context.Context, member *etcd.Client, m *archive.Manifest) error {
	if !o.SameCluster(m) || o.spares(m) {
		return nil
	}
	return member.Put(ctx, sparedPrefix+m.Sums.Secrets, nil)
}

func (o Owner) spares(m *archive.Manifest) bool { return slices.Contains(o.Spared, m.Sums.Secrets) }

// replacedKey includes the etcd cluster ID, so that a restored copy does not inherit the list.
func (o Owner) replacedKey() string { return "/slipway/backup/replaced/" + o.Writer }

// SameCluster reports whether the archive has this cluster's ID, and the signature of a CA that it has or has had. That
// includes archives of restored copies and of predecessors. It returns false for a nil m.
func (o Owner) SameCluster(m *archive.Manifest) bool {
	return m != nil && m.Cluster.ID == o.Cluster && o.CAs[m.SignedBy()] != pki.CAUnknown
}

// Owns reports whether this cluster, or one that it has replaced, wrote the archive. Retention deletes only such
// archives.
func (o Owner) Owns(m *archive.Manifest) bool {
	return o.SameCluster(m) && (m.Etcd.Cluster == o.Writer || slices.Contains(o.Replaced, m.Etcd.Cluster))
}
