package etcd

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// Alarm is an alarm that one member has raised. It affects the whole cluster.
type Alarm struct {
	Member uint64 // the member's ID
	Kind   string // NOSPACE, CORRUPT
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
