package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// defragmentTimeout is longer than other timeouts, because the member rewrites its whole database.
const defragmentTimeout = 10 * time.Minute

// Defragment returns the unused space in the member's database to the file system. The member serves no requests
// meanwhile, so defragment one member at a time. It needs no quorum.
// https://etcd.io/docs/v3.6/op-guide/maintenance/#defragmentation
func (c *Client) Defragment(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, defragmentTimeout)
	defer cancel()
	if _, err := c.api.Defragment(ctx, c.endpoint); err != nil {
		return fmt.Errorf("etcd %s: defragment: %w", c.endpoint, err)
	}
	return nil
}

// Compact discards the history before revision on all members, and returns when this member has done so. A revision
// that is compacted already is not an error.
func (c *Client) Compact(ctx context.Context, revision int64) error {
	ctx, cancel := context.WithTimeout(ctx, defragmentTimeout)
	defer cancel()
	_, err := c.api.Compact(ctx, revision, clientv3.WithCompactPhysical())
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("etcd %s: compact to revision %d: %w", c.endpoint, revision, err)
	}
	return nil
}
