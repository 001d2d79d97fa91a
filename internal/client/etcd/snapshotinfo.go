package etcd

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/internal/base/layout"
)

// SnapshotInfo describes the content of a snapshot file.
type SnapshotInfo struct {
	Revision int64             // the last revision
	Keys     int               // the number of keys that exist at that revision
	Storage  string            // etcd's storage version, such as 3.6.0; "" before 3.6
	CA       string            // the Kubernetes cluster's CA certificate as PEM; "" if there is none
	Kubelets map[string]string // kubelet version by control plane name, such as v1.30.3
}

const (
	rootCA = registry + "configmaps/kube-system/kube-root-ca.crt"
	nodes  = registry + "minions/" // what the API calls nodes
	// A revision is its main part, a mark and its sub part; one more byte says that the key was deleted there.
	// https://github.com/etcd-io/etcd/blob/v3.6.0/server/storage/mvcc/revision.go
	revisionSize = 8 + 1 + 8
)

// IsUsed reports whether a member has ever applied an entry to the database at path. It returns false if the database
// is missing or damaged, or if a running etcd has locked it.
func IsUsed(path string) (used bool) {
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return false
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		if meta := tx.Bucket([]byte("meta")); meta != nil {
			used = slices.ContainsFunc(meta.Get([]byte("consistent_index")), func(b byte) bool { return b != 0 })
		}
		return nil
	})
	return err == nil && used
}

// InspectSnapshot reads the revision, the key count and the versions from the snapshot file at path. It does not verify the
// checksum: [CheckSnapshot] does.
func InspectSnapshot(path string) (SnapshotInfo, error) {
	out := SnapshotInfo{Kubelets: map[string]string{}}
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return out, fmt.Errorf("snapshot %s: %w", path, err)
	}
	defer db.Close()
	last := map[string][]byte{} // values of the keys that are looked at below, nil of all others
	err = db.View(func(tx *bbolt.Tx) error {
		if meta := tx.Bucket([]byte("meta")); meta != nil {
			out.Storage = string(meta.Get([]byte("storageVersion")))
		}
		keys := tx.Bucket([]byte("key"))
		if keys == nil {
			return errors.New("it is no database of etcd's: it has no keys")
		}
		return keys.ForEach(func(revision, value []byte) error {
			if len(revision) < revisionSize {
				return errors.New("a revision in it cannot be read")
			}
			out.Revision = int64(binary.BigEndian.Uint64(revision))
			var kv mvccpb.KeyValue
			if err := proto.Unmarshal(value, &kv); err != nil {
				return fmt.Errorf("a value in it cannot be read: %w", err)
			}
			switch key := string(kv.Key); {
			case len(revision) > revisionSize:
				delete(last, key)
			case key == rootCA || strings.HasPrefix(key, nodes):
				last[key] = kv.Value
			default:
				last[key] = nil
			}
			return nil
		})
	})
	if err != nil {
		return out, fmt.Errorf("snapshot %s: %w", path, err)
	}
	out.Keys = len(last)
	for key, value := range last {
		if err := out.learn(key, value); err != nil {
			return out, fmt.Errorf("snapshot %s: %s: %w", path, key, err)
		}
	}
	return out, nil
}

func (i *SnapshotInfo) learn(key string, value []byte) error {
	text, ok := strings.CutPrefix(string(value), string(protobufPrefix))
	if !ok {
		return nil // one of the others, or stored in another form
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
