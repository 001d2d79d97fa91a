package etcd

import (
	"bytes"
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// LastWrite estimates when Kubernetes last wrote to etcd: it returns the renew time of the most recently written Lease,
// or the zero time if there is none. Leases are renewed every few seconds. File times would mislead, because a member
// also writes when it only starts.
func (c *Client) LastWrite(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	got, err := c.api.Get(ctx, registry+"leases/", clientv3.WithPrefix(), clientv3.WithSerializable(),
		clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortDescend), clientv3.WithLimit(10))
	if err != nil {
		return time.Time{}, fmt.Errorf("etcd %s: read: %w", c.endpoint, err)
	}
	for _, kv := range got.Kvs {
		text, ok := bytes.CutPrefix(kv.Value, protobufPrefix)
		var u runtime.Unknown
		var lease coordinationv1.Lease
		if ok && u.Unmarshal(text) == nil && lease.Unmarshal(u.Raw) == nil && lease.Spec.RenewTime != nil {
			return lease.Spec.RenewTime.UTC(), nil
		}
	}
	return time.Time{}, nil
}
