package etcd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"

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

// StoredKinds counts the Kubernetes objects in etcd by the group, version and kind that they are stored as. It skips
// encrypted objects.
func (c *Client) StoredKinds(ctx context.Context) (map[schema.GroupVersionKind]int, error) {
	found := map[schema.GroupVersionKind]int{}
	end := clientv3.GetPrefixRangeEnd(registry)
	for from := registry; ; {
		got, err := c.page(ctx, from, end)
		if err != nil {
			return nil, err
		}
		for _, kv := range got.Kvs {
			if kind, ok := storedKind(kv.Value); ok {
				found[kind]++
			}
		}
		if !got.More || len(got.Kvs) == 0 {
			return found, nil
		}
		from = string(got.Kvs[len(got.Kvs)-1].Key) + "\x00"
	}
}

func (c *Client) page(ctx context.Context, from, end string) (*clientv3.GetResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	got, err := c.api.Get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(page), clientv3.WithSerializable())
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

// RegistryKeys lists the keys of the Kubernetes objects in etcd.
type RegistryKeys struct {
	Keys      []string // without the prefix /registry/
	Encrypted int      // how many of the keys have an encrypted value
}

// ListRegistry returns the keys below /registry/ at the given revision, and counts the encrypted values.
func (c *Client) ListRegistry(ctx context.Context, revision int64) (s RegistryKeys, err error) {
	end := clientv3.GetPrefixRangeEnd(registry)
	for from := registry; ; {
		got, err := c.api.Get(ctx, from, clientv3.WithRange(end), clientv3.WithLimit(page), clientv3.WithRev(revision))
		if err != nil {
			return s, fmt.Errorf("etcd %s: read: %w", c.endpoint, err)
		}
		for _, kv := range got.Kvs {
			s.Keys = append(s.Keys, string(kv.Key[len(registry):]))
			if bytes.HasPrefix(kv.Value, encryptedPrefix) {
				s.Encrypted++
			}
		}
		if !got.More || len(got.Kvs) == 0 {
			return s, nil
		}
		from = string(got.Kvs[len(got.Kvs)-1].Key) + "\x00"
	}
}

// FindEncrypted returns the key of an object that provider has encrypted, or "" if there is none. provider is what follows
// "k8s:enc:" in the stored value, such as "kms:v2:vault:".
func (c *Client) FindEncrypted(ctx context.Context, provider string) (string, error) {
	prefix, end := slices.Concat(encryptedPrefix, []byte(provider)), clientv3.GetPrefixRangeEnd(registry)
	for from := registry; ; {
		got, err := c.page(ctx, from, end)
		if err != nil {
			return "", err
		}
		for _, kv := range got.Kvs {
			if bytes.HasPrefix(kv.Value, prefix) {
				return string(kv.Key), nil
			}
		}
		if !got.More || len(got.Kvs) == 0 {
			return "", nil
		}
		from = string(got.Kvs[len(got.Kvs)-1].Key) + "\x00"
	}
}
