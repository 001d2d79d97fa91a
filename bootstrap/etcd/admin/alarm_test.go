package admin

import (
	"context"
	"errors"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/base/exit"
)

// suspect raises the alarm CORRUPT, as a member does that finds its data to differ from the others'.
func suspect(ctx context.Context, l *fleettest.EtcdLab) {
	l.T.Helper()
	by := l.Running["cp-1"].Server
	if _, err := by.Alarm(ctx, &etcdserverpb.AlarmRequest{MemberID: uint64(by.MemberID()), Action: etcdserverpb.AlarmRequest_ACTIVATE, Alarm: etcdserverpb.AlarmType_CORRUPT}); err != nil {
		l.T.Fatal(err)
	}
}

// doubts takes CORRUPT back where all members were compared, and hold the same.
func doubts(ctx context.Context, l *fleettest.EtcdLab) {
	suspect(ctx, l)
	if were, err := run(ctx, l.LocalFleet(), Disarm(false)); err != nil || len(were) != 1 || were[0].Kind != corrupt {
		l.T.Errorf("%+v, %v", were, err)
	}
	if left, err := Alarms(ctx, l.LocalFleet()); err != nil || len(left) != 0 {
		l.T.Errorf("%+v, %v", left, err)
	}
}

// doubtsOf does not take it back as long as one is away, which may be the one that differs; unless forced.
func doubtsOf(ctx context.Context, l *fleettest.EtcdLab, away string) {
	suspect(ctx, l)
	var differs *exit.Error
	_, err := run(ctx, l.LocalFleet(), Disarm(false))
	if !errors.As(err, &differs) || !strings.Contains(err.Error(), "data of "+away+" was not compared") || !strings.Contains(differs.Remedy(), "bring "+away+" back") {
		l.T.Errorf("taken back without %s: %v", away, err)
	}
	if left, err := Alarms(ctx, l.LocalFleet()); err != nil || len(left) != 1 {
		l.T.Errorf("%+v, %v", left, err)
	}
	if were, err := run(ctx, l.LocalFleet(), Disarm(true)); err != nil || len(were) != 1 {
		l.T.Errorf("forced: %+v, %v", were, err)
	}
}
