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

// Owner says which archives are a cluster's own. A cluster that was restored elsewhere beside the original has the same authority, bucket and
// schedule. Its etcd has another ID, as after every restore: so each deletes what it has written itself, and nothing of the other's.
type Owner struct {
	Cluster  string   // archive.Cluster's ID
	SignedBy string   // hash of the authority's key
	Writer   string   // archive.Etcd's Cluster, of archives that it makes now
	Replaced []string // those of clusters whose place it has taken, as the operator says
}

// OwnerOf is the cluster with those certificates that the member belongs to.
func OwnerOf(ctx context.Context, member *etcd.Client, certs *pki.Set) (Owner, error) {
	status, err := member.Status(ctx)
	if err != nil {
		return Owner{}, err
	}
	o := Owner{Cluster: node.OriginalID(certs.ClusterID()), SignedBy: certs.CAHash(), Writer: hex(status.ClusterID)}
	text, err := member.Recall(ctx, o.replacedKey(), false)
	if err != nil || text == nil {
		return o, err
	}
	if err := json.Unmarshal(text, &o.Replaced); err != nil {
		return o, fmt.Errorf("%s in etcd: %w", o.replacedKey(), err)
	}
	return o, nil
}

// Replace remembers that the cluster has taken the place of another for good, whose archives are its own from now on.
func (o Owner) Replace(ctx context.Context, member *etcd.Client, writer string) error {
	if slices.Contains(o.Replaced, writer) {
		return nil
	}
	text, err := json.Marshal(append(slices.Clone(o.Replaced), writer))
	if err != nil {
		return err
	}
	return member.Remember(ctx, o.replacedKey(), text)
}

// replacedKey names the writer: what is restored from the cluster's archives, such as a copy, has another and does not take this over.
func (o Owner) replacedKey() string { return "/slipway/backup/replaced/" + o.Writer }

// Related reports whether the archive is of this cluster, whichever copy of it or predecessor has written it.
func (o Owner) Related(m *archive.Manifest) bool {
	return m != nil && m.Cluster.ID == o.Cluster && m.SignedBy() == o.SignedBy
}

// Owns reports whether the archive is the cluster's own to delete.
func (o Owner) Owns(m *archive.Manifest) bool {
	return o.Related(m) && (m.Etcd.Cluster == o.Writer || slices.Contains(o.Replaced, m.Etcd.Cluster))
}
