package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/slipway/slipway/internal/base/exit"
)

// Status is what one member reports about itself.
type Status struct {
	ID, ClusterID, Leader uint64
	Learner               bool
	Downgrading           bool // until all members run the older version; none can join meanwhile
	Version               string
	Storage               string // storage version of the database, such as 3.6
	RaftIndex, RaftTerm   uint64 // committed
	Applied               uint64 // the last raft index that was applied
	Revision              int64  // of the key-value store
	DBSize, DBSizeInUse   int64  // bytes
	Quota                 int64  // database size in bytes at which writes are refused
	Alarms                []string
}

// HasAlarm reports whether the member knows of an alarm of that kind, whichever member has raised it.
func (s Status) HasAlarm(kind string) bool {
	return strings.Contains(strings.Join(s.Alarms, "\n"), "alarm:"+kind)
}

// Status returns the member's status. It needs no quorum.
func (c *Client) Status(ctx context.Context) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.checkListening(ctx); err != nil {
		return Status{}, err
	}
	// c.api.Status would open a connection of its own.
	maintenance := clientv3.NewMaintenanceFromMaintenanceClient(etcdserverpb.NewMaintenanceClient(c.api.ActiveConnection()), c.api)
	s, err := maintenance.Status(ctx, c.endpoint)
	if err != nil {
		return Status{}, fmt.Errorf("etcd %s: %w", c.endpoint, err)
	}
	return Status{
		ID: s.Header.MemberId, ClusterID: s.Header.ClusterId, Leader: s.Leader, Learner: s.IsLearner,
		Version: s.Version, Storage: s.StorageVersion, Downgrading: s.DowngradeInfo.GetEnabled(),
		RaftIndex: s.RaftIndex, RaftTerm: s.RaftTerm, Applied: s.RaftAppliedIndex, Revision: s.Header.Revision,
		DBSize: s.DbSize, DBSizeInUse: s.DbSizeInUse, Quota: s.DbSizeQuota, Alarms: s.Errors,
	}, nil
}

// CheckHealthy returns nil if the member has a leader, is not a learner, and serves a linearizable read.
func (c *Client) CheckHealthy(ctx context.Context) error {
	readCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	read := make(chan error, 1)
	go func() {
		defer exit.OnPanic()
		_, err := c.api.Get(readCtx, "health")
		read <- err
	}()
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
	if err := <-read; err != nil {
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

// The kinds of [Alarm].
const (
	NoSpace = "NOSPACE"
	Corrupt = "CORRUPT"
)

// Alarm is an alarm that one member has raised. It affects the whole cluster.
type Alarm struct {
	Member uint64 // the member's ID
	Kind   string // [NoSpace] or [Corrupt]
}

// Alarms returns the active alarms of all members. It needs quorum.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/etcdserver/v3_server.go
func (c *Client) Alarms(ctx context.Context) ([]Alarm, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	list, err := c.api.AlarmList(ctx)
	if err != nil {
		return nil, fmt.Errorf("etcd %s: list alarms: %w", c.endpoint, err)
	}
	var out []Alarm
	for _, a := range list.Alarms {
		out = append(out, Alarm{Member: a.MemberID, Kind: a.Alarm.String()})
	}
	return out, nil
}

// Disarm clears one alarm. An alarm that is not active is not an error.
func (c *Client) Disarm(ctx context.Context, a Alarm) error {
	kind, known := etcdserverpb.AlarmType_value[a.Kind]
	if !known || kind == int32(etcdserverpb.AlarmType_NONE) {
		return fmt.Errorf("etcd %s: %q is no kind of alarm", c.endpoint, a.Kind)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := c.api.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: a.Member, Alarm: etcdserverpb.AlarmType(kind)})
	if err != nil {
		return fmt.Errorf("etcd %s: disarm %s: %w", c.endpoint, a.Kind, err)
	}
	return nil
}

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
