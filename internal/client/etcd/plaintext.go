package etcd

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/types"
)

const secretsPrefix = registry + "secrets/"

// PlaintextSecrets yields the names of the Secrets that are stored without encryption, a page at a time. It yields no
// empty page, and ends after an error. Pages whose Secrets are all encrypted are not transferred.
func (c *Client) PlaintextSecrets(ctx context.Context) iter.Seq2[[]types.NamespacedName, error] {
	return func(yield func([]types.NamespacedName, error) bool) {
		for from := secretsPrefix; from != ""; {
			names, next, err := c.plaintextPage(ctx, from)
			if err != nil {
				yield(nil, fmt.Errorf("etcd %s: read Secrets: %w", c.endpoint, err))
				return
			}
			if len(names) > 0 && !yield(names, nil) {
				return
			}
			from = next
		}
	}
}

// plaintextPage looks at a page of Secrets. next is the key at which the next one begins, or "".
func (c *Client) plaintextPage(ctx context.Context, from string) (names []types.NamespacedName, next string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, plaintextTimeout)
	defer cancel()
	keys, err := c.api.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(secretsPrefix)),
		clientv3.WithLimit(page), clientv3.WithKeysOnly())
	if err != nil || len(keys.Kvs) == 0 {
		return nil, "", err
	}
	end := string(keys.Kvs[len(keys.Kvs)-1].Key) + "\x00"
	if keys.More {
		next = end
	}
	// A comparison of a range holds if it holds for each of its keys.
	values, prefix := clientv3.Value(from).WithRange(end), string(encryptedPrefix)
	got, err := c.api.Txn(ctx).
		If(clientv3.Compare(values, ">", prefix), clientv3.Compare(values, "<", clientv3.GetPrefixRangeEnd(prefix))).
		Else(clientv3.OpGet(from, clientv3.WithRange(end))).Commit()
	if err != nil || got.Succeeded {
		return nil, next, err
	}
	for _, kv := range got.Responses[0].GetResponseRange().Kvs {
		namespace, name, isSecret := strings.Cut(string(kv.Key[len(secretsPrefix):]), "/")
		if isSecret && !bytes.HasPrefix(kv.Value, encryptedPrefix) {
			names = append(names, types.NamespacedName{Namespace: namespace, Name: name})
		}
	}
	return names, next, nil
}

// plaintextTimeout is long, because each Secret of a page may have a MiB.
const plaintextTimeout = 5 * time.Minute

// oldSecretsKey exists from before Secrets are encrypted until their former revisions have left the members' files. It is
// in etcd so that any operator finds it, and so that a restore brings it back with those revisions.
const oldSecretsKey = "/slipway/old-secrets"

// MarkOldSecrets notes whether the members' files may have former revisions of Secrets without encryption.
func (c *Client) MarkOldSecrets(ctx context.Context, remain bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	op := clientv3.OpDelete(oldSecretsKey)
	if remain {
		op = clientv3.OpPut(oldSecretsKey, "")
	}
	if _, err := c.api.Do(ctx, op); err != nil {
		return fmt.Errorf("etcd %s: write %s: %w", c.endpoint, oldSecretsKey, err)
	}
	return nil
}

// HasOldSecrets reports whether a Secret is stored without encryption, or [Client.MarkOldSecrets] says that one remains.
func (c *Client) HasOldSecrets(ctx context.Context) (bool, error) {
	for _, err := range c.PlaintextSecrets(ctx) {
		return err == nil, err
	}
	mark, err := c.page(ctx, oldSecretsKey, oldSecretsKey+"\x00", 1)
	return err == nil && len(mark.Kvs) > 0, err
}
