package etcd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

const (
	registry = "/registry/"
	// A page of values is held at once: objects are at most 1.5 MiB, and mostly some KiB.
	page = 200
)

// protobufPrefix is the prefix of an object that Kubernetes stores as protobuf.
// https://github.com/kubernetes/apimachinery/blob/v0.36.3/pkg/runtime/serializer/protobuf/protobuf.go
var protobufPrefix = []byte("k8s\x00")

// StoredKind is how many objects etcd holds as one group, version and kind.
type StoredKind struct {
	schema.GroupVersionKind
	Objects int
}

// StoredKinds counts the Kubernetes objects in etcd by what they are stored as. It skips encrypted objects. The result is sorted.
func (c *Client) StoredKinds(ctx context.Context) (all []StoredKind, _ error) {
	if c.hasNearby(ctx) {
		return c.nearby.StoredKinds(ctx)
	}
	found := map[schema.GroupVersionKind]int{}
	for kv, err := range c.objects(ctx) {
		if err != nil {
			return nil, err
		}
		if kind, ok := storedKind(kv.Value); ok {
			found[kind]++
		}
	}
	for kind, objects := range found {
		all = append(all, StoredKind{kind, objects})
	}
	slices.SortFunc(all, func(a, b StoredKind) int { return strings.Compare(a.String(), b.String()) })
	return all, nil
}

// objects yields all that Kubernetes stores, and ends after an error.
func (c *Client) objects(ctx context.Context) iter.Seq2[*mvccpb.KeyValue, error] {
	return func(yield func(*mvccpb.KeyValue, error) bool) {
		for from, limit := registry, int64(page); ; {
			got, err := c.page(ctx, from, clientv3.GetPrefixRangeEnd(registry), limit)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, kv := range got.Kvs {
				if !yield(kv, nil) {
					return
				}
			}
			if !got.More || len(got.Kvs) == 0 {
				return
			}
			from = string(got.Kvs[len(got.Kvs)-1].Key) + "\x00"
			limit = max(page, got.Count/page) // etcd counts the rest for each page, so many objects need larger pages
		}
	}
}

func (c *Client) page(ctx context.Context, from, end string, limit int64) (*clientv3.GetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	got, err := c.api.Get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(limit), clientv3.WithSerializable())
	if err != nil {
		return nil, fmt.Errorf("etcd %s: read: %w", c.endpoint, err)
	}
	return got, nil
}

// storedKind reads what an object is stored as, of protobuf or JSON; false for anything else.
func storedKind(value []byte) (schema.GroupVersionKind, bool) {
	var is metav1.TypeMeta
	if text, ok := bytes.CutPrefix(value, protobufPrefix); ok {
		var u runtime.Unknown
		if u.Unmarshal(text) != nil {
			return schema.GroupVersionKind{}, false
		}
		is.APIVersion, is.Kind = u.APIVersion, u.Kind
	} else if len(value) == 0 || value[0] != '{' || json.Unmarshal(value, &is) != nil {
		return schema.GroupVersionKind{}, false
	}
	return is.GroupVersionKind(), is.Kind != ""
}

// encryptedPrefix is the prefix of a value that Kubernetes has encrypted.
// https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/server/options/encryptionconfig/config.go
var encryptedPrefix = []byte("k8s:enc:")

// EachObject calls visit for each Kubernetes object in the snapshot file at path. key is without the prefix /registry/.
func EachObject(path string, visit func(key string, isEncrypted bool)) error {
	x, err := readIndex(path)
	if err != nil {
		return err
	}
	return x.each(func(e entry) error {
		if key, isObject := bytes.CutPrefix(e.key, []byte(registry)); isObject && x.isLive(e) {
			visit(string(key), bytes.HasPrefix(e.value, encryptedPrefix))
		}
		return nil
	})
}

// FindEncrypted returns the key of an object that provider has encrypted, or "" if there is none. provider is what follows
// "k8s:enc:" in the stored value, such as "kms:v2:vault:".
func (c *Client) FindEncrypted(ctx context.Context, provider string) (string, error) {
	if c.hasNearby(ctx) {
		return c.nearby.FindEncrypted(ctx, provider)
	}
	prefix := slices.Concat(encryptedPrefix, []byte(provider))
	for kv, err := range c.objects(ctx) {
		if err != nil || bytes.HasPrefix(kv.GetValue(), prefix) {
			return string(kv.GetKey()), err
		}
	}
	return "", nil
}

// HidingKeys is how many unreadable Secrets [Client.HideSecrets] writes in one transaction. They fill the largest page that
// an API server reads.
const HidingKeys = 10_000

// HideSecrets makes every list of Secrets fail, unless it reads an earlier revision. It is only for a scratch copy of the
// data. An API server keeps all Secrets in memory if it can list them, and no flag prevents that.
func (c *Client) HideSecrets(ctx context.Context) error {
	const first = secretsPrefix + "!/" // no namespace comes before it
	var puts []clientv3.Op
	for i := range HidingKeys {
		puts = append(puts, clientv3.OpPut(first+strconv.Itoa(i), string(encryptedPrefix)))
	}
	if _, err := c.api.Txn(ctx).Then(puts...).Commit(); err != nil {
		return fmt.Errorf("etcd %s: write: %w", c.endpoint, err)
	}
	return nil
}
