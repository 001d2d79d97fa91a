package etcd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"math"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// BlockSize divides the size of every database, in bytes. A snapshot is longer by its checksum.
const BlockSize = 512

// Checksum describes the bytes of a snapshot.
type Checksum struct {
	Size   int64
	SHA256 string // of all of them, in hex
}

// CheckSnapshot verifies the SHA-256 checksum at the end of the snapshot that write produces.
func CheckSnapshot(write func(io.Writer) error) (Checksum, error) {
	s := &summer{hash: sha256.New()}
	switch err := write(s); {
	case err != nil:
		return Checksum{}, err
	case s.size%BlockSize != sha256.Size:
		return Checksum{}, fmt.Errorf("%d bytes are no database with its sum", s.size)
	case !bytes.Equal(s.tail, s.hash.Sum(nil)):
		return Checksum{}, errors.New("it is damaged, by the sum at its end")
	}
	s.hash.Write(s.tail)
	return Checksum{s.size, hex.EncodeToString(s.hash.Sum(nil))}, nil
}

// summer hashes all but the last bytes, which may be the checksum.
type summer struct {
	hash hash.Hash
	tail []byte
	size int64
}

func (s *summer) Write(p []byte) (int, error) {
	s.size, s.tail = s.size+int64(len(p)), append(s.tail, p...)
	if n := len(s.tail) - sha256.Size; n > 0 {
		s.hash.Write(s.tail[:n])
		s.tail = append(s.tail[:0], s.tail[n:]...)
	}
	return len(p), nil
}

// defaultQuota is the quota in bytes that etcd uses if it is given 0.
const defaultQuota = 2 << 30

// MaxSnapshotSize returns an upper bound, in bytes, for a snapshot of a member with the given quota. A quota of 0 means
// etcd's default, and a negative one means no limit.
//
// The bound is the quota plus a quarter. Uncommitted writes, deletions and compactions make a database exceed its
// quota; etcd itself allows a tenth for that.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/storage/quota.go
func MaxSnapshotSize(quota int64) int64 {
	if quota < 0 || quota > math.MaxInt64/2 {
		return math.MaxInt64
	}
	if quota == 0 {
		quota = defaultQuota
	}
	return quota + quota/4
}

// SnapshotInfo describes the content of a snapshot file.
type SnapshotInfo struct {
	Revision int64             // the last revision
	Keys     int               // the number of keys that exist at that revision
	Storage  string            // etcd's storage version, such as 3.6.0; "" before 3.6
	CA       string            // the Kubernetes cluster's CA certificate as PEM; "" if there is none
	Written  time.Time         // as [Client.LastWrite] estimates it
	Kubelets map[string]string // kubelet version by control plane name, such as v1.30.3
}

// Kubernetes returns the version that has written the data, or "" if it does not tell. In an unfinished upgrade that is
// the newest: older versions cannot read everything that it has written.
func (i SnapshotInfo) Kubernetes() (newest string) {
	for _, v := range i.Kubelets {
		if newest == "" || kubeversion.Older(newest, v) {
			newest = v
		}
	}
	return kubeversion.FromGitVersion(newest)
}

const (
	rootCA    = registry + "configmaps/kube-system/kube-root-ca.crt"
	nodes     = registry + "minions/" // what the API calls nodes
	leaseKeys = registry + "leases/"
)

// IsUsed reports whether a member has ever applied an entry to the database at path. It returns false if the database
// is missing or damaged, or if a running etcd has locked it.
func IsUsed(path string) bool {
	index, err := AppliedIndex(path)
	return err == nil && index > 0
}

// InspectSnapshot reads the revision, the key count and the versions from the snapshot file at path. It does not verify the
// checksum: [CheckSnapshot] does.
func InspectSnapshot(path string) (SnapshotInfo, error) {
	out := SnapshotInfo{Kubelets: map[string]string{}}
	x, err := readIndex(path)
	if err != nil {
		return out, fmt.Errorf("snapshot %s: %w", path, err)
	}
	out.Revision, out.Keys, out.Storage = x.last, len(x.live), x.storage
	err = x.each(func(e entry) error {
		switch key := string(e.key); {
		case strings.HasPrefix(key, leaseKeys):
			out.Written = cmp.Or(renewTime(e.value), out.Written)
		case key != rootCA && !strings.HasPrefix(key, nodes):
		case x.isLive(e):
			if err := out.learn(key, e.value); err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
		}
		return nil
	})
	if err != nil {
		return out, fmt.Errorf("snapshot %s: %w", path, err)
	}
	return out, nil
}

func (i *SnapshotInfo) learn(key string, value []byte) error {
	text, ok := strings.CutPrefix(string(value), string(protobufPrefix))
	if !ok {
		return nil // it is stored in another form
	}
	var u runtime.Unknown
	if err := u.Unmarshal([]byte(text)); err != nil {
		return err
	}
	if key == rootCA {
		var c corev1.ConfigMap
		err := c.Unmarshal(u.Raw)
		i.CA = c.Data["ca.crt"]
		return err
	}
	var n corev1.Node
	if err := n.Unmarshal(u.Raw); err != nil {
		return err
	}
	said := n.Status.NodeInfo.KubeletVersion
	_, err := version.ParseSemantic(said) // anything else may be an attacker's, and versions stand in commands that people copy
	if _, leads := n.Labels[layout.ControlPlaneRole]; leads && err == nil {
		i.Kubelets[n.Name] = said
	}
	return nil
}

// LastWrite estimates when Kubernetes last wrote to etcd: it returns the renew time of the most recently written Lease,
// or the zero time if there is none. Leases are renewed every few seconds. File times would mislead, because a member
// also writes when it only starts.
func (c *Client) LastWrite(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	got, err := c.api.Get(ctx, leaseKeys, clientv3.WithPrefix(), clientv3.WithSerializable(),
		clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortDescend), clientv3.WithLimit(10))
	if err != nil {
		return time.Time{}, fmt.Errorf("etcd %s: read: %w", c.endpoint, err)
	}
	for _, kv := range got.Kvs {
		if renewed := renewTime(kv.Value); !renewed.IsZero() {
			return renewed, nil
		}
	}
	return time.Time{}, nil
}

// renewTime returns when the stored Lease was renewed, or the zero time.
func renewTime(value []byte) time.Time {
	text, ok := bytes.CutPrefix(value, protobufPrefix)
	var u runtime.Unknown
	var lease coordinationv1.Lease
	if !ok || u.Unmarshal(text) != nil || lease.Unmarshal(u.Raw) != nil || lease.Spec.RenewTime == nil {
		return time.Time{}
	}
	return lease.Spec.RenewTime.UTC()
}
