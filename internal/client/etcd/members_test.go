package etcd

import (
	"context"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/embed"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
)

// TestJoinRightAfterAnother adds a third member as soon as the second votes. etcd refuses that for some seconds.
func TestJoinRightAfterAnother(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits five seconds for etcd")
	}
	c := alone(t)
	second, _, err := c.AddLearner(t.Context(), "unix://peer:2")
	if err != nil {
		t.Fatal(err)
	}
	startMember(t, t.TempDir(), "2", "1=unix://peer:1,2=unix://peer:2", embed.ClusterStateFlagExisting)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	promote := func(ctx context.Context) error { return c.Promote(ctx, second.ID) }
	if err := wait.Wait(ctx, event.Discard, wait.Condition{Name: "the second member votes", Test: promote}); err != nil {
		t.Fatal(err)
	}
	if _, all, err := c.AddLearner(ctx, "unix://peer:3"); err != nil || len(all) != 3 {
		t.Fatalf("got %d members and error %v, want 3 members", len(all), err)
	}
}
