package etcd

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Put stores value under key. The key must be outside of Kubernetes' prefix /registry/.
func (c *Client) Put(ctx context.Context, key string, value []byte) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := c.api.Put(ctx, key, string(value)); err != nil {
		return fmt.Errorf("etcd %s: write %s: %w", c.endpoint, key, err)
	}
	return nil
}

// Get returns the value of key, or nil if the key does not exist. If allowStale is set, the read needs no quorum and
// the value may be out of date.
func (c *Client) Get(ctx context.Context, key string, allowStale bool) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.checkListening(ctx); err != nil {
		return nil, err
	}
	var how []clientv3.OpOption
	if allowStale {
		how = append(how, clientv3.WithSerializable())
	}
	got, err := c.api.Get(ctx, key, how...)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: read %s: %w", c.endpoint, key, err)
	}
	if len(got.Kvs) == 0 {
		return nil, nil
	}
	return got.Kvs[0].Value, nil
}

// Names returns the keys that begin with prefix, without it, in their order. It needs quorum.
func (c *Client) Names(ctx context.Context, prefix string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	got, err := c.api.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, fmt.Errorf("etcd %s: list %s: %w", c.endpoint, prefix, err)
	}
	var names []string
	for _, kv := range got.Kvs {
		names = append(names, strings.TrimPrefix(string(kv.Key), prefix))
	}
	return names, nil
}
