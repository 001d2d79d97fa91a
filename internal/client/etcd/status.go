package etcd

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Status is what one member reports about itself.
type Status struct {
	ID, ClusterID, Leader uint64
	Learner               bool
	Version               string
	Storage               string // storage version of the database, such as 3.6
	RaftIndex, RaftTerm   uint64 // committed
	Applied               uint64 // the last raft index that was applied
	Revision              int64  // of the key-value store
	DBSize, DBSizeInUse   int64  // bytes
	Quota                 int64  // database size in bytes at which writes are refused
	Alarms                []string
}

// Status returns the member's status. It needs no quorum.
func (c *Client) Status(ctx context.Context) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.checkListening(ctx); err != nil {
		return Status{}, err
	}
	s, err := c.api.Status(ctx, c.endpoint)
	if err != nil {
		return Status{}, fmt.Errorf("etcd %s: %w", c.endpoint, err)
	}
	return Status{
		ID: s.Header.MemberId, ClusterID: s.Header.ClusterId, Leader: s.Leader, Learner: s.IsLearner,
		Version: s.Version, Storage: s.StorageVersion,
		RaftIndex: s.RaftIndex, RaftTerm: s.RaftTerm, Applied: s.RaftAppliedIndex, Revision: s.Header.Revision,
		DBSize: s.DbSize, DBSizeInUse: s.DbSizeInUse, Quota: s.DbSizeQuota, Alarms: s.Errors,
	}, nil
}

// CheckHealthy returns nil if the member has a leader, is not a learner, and serves a linearizable read.
func (c *Client) CheckHealthy(ctx context.Context) error {
	s, err := c.Status(ctx)
	if err != nil {
		return err
	}
	switch {
	case s.Leader == 0:
		return fmt.Errorf("etcd %s has no leader", c.endpoint)
	case s.Learner:
		return fmt.Errorf("etcd %s is still a learner", c.endpoint)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := c.api.Get(ctx, "health"); err != nil {
		return fmt.Errorf("etcd %s: read: %w", c.endpoint, err)
	}
	return nil
}

// RevisionAndKeyCount returns the current revision of the store and the number of its keys. It needs quorum.
func (c *Client) RevisionAndKeyCount(ctx context.Context) (revision, keys int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.checkListening(ctx); err != nil {
		return 0, 0, err
	}
	got, err := c.api.Get(ctx, "\x00", clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil {
		return 0, 0, fmt.Errorf("etcd %s: count keys: %w", c.endpoint, err)
	}
	return got.Header.Revision, got.Count, nil
}

// writeCheckKey is the key that [Client.CheckWritable] writes and deletes. Kubernetes does not read it.
const writeCheckKey = "slipway.dev/write-check"

// CheckWritable writes a test key and deletes it again. It returns nil if a quorum has committed both.
func (c *Client) CheckWritable(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := c.api.Put(ctx, writeCheckKey, time.Now().UTC().Format(time.RFC3339)); err != nil {
		return fmt.Errorf("etcd %s: write: %w", c.endpoint, err)
	}
	if _, err := c.api.Delete(ctx, writeCheckKey); err != nil {
		return fmt.Errorf("etcd %s: delete: %w", c.endpoint, err)
	}
	return nil
}
