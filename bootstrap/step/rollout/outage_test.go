package rollout

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// stopped returns a rollout on a cluster that has served, whose machines all have a change that restarts something.
func stopped(t *testing.T) *Rollout {
	t.Helper()
	r := newRolling(t)
	for _, m := range r.Machines {
		m.Facts.Cluster, m.Changes = r.Certs.ClusterID(), []node.Change{{ID: install.KubeletUnit, Action: node.Restart}}
	}
	r.Machines[0].Facts.EtcdData = node.EtcdDataHere
	return r
}

// TestOneFailedRequestIsNoOutage: the API server refuses the first connection only.
func TestOneFailedRequestIsNoOutage(t *testing.T) {
	r := stopped(t)
	fleettest.ServeNodes(t, r.Fleet)
	plane := r.Machines[0]
	plane.Host = &failingOnce{Host: plane.Host}
	if err := FindOutage(t.Context(), r); err != nil || r.Down != nil {
		t.Fatalf("%v, down: %v", err, r.Down)
	}
	if err := FindIdle(t.Context(), r); err != nil || len(r.idle) > 0 {
		t.Errorf("%v, idle: %v", err, fleet.Names(r.idle))
	}
}

type failingOnce struct {
	host.Host
	failed atomic.Bool
}

func (h *failingOnce) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if !h.failed.Swap(true) {
		return nil, errors.New("no route to host")
	}
	return h.Host.Dial(ctx, network, address)
}

// TestThePlanOfAnOutage: control planes and balancers start first, and workers still go in batches.
func TestThePlanOfAnOutage(t *testing.T) {
	r := stopped(t)
	r.Down, r.idle = errors.New("no API server is ready"), []*fleet.Machine{r.Machines[0], r.Machines[2]}
	r.Change = &journal.VersionChange{From: "1.29.4", To: "1.30.3", Snapshot: "/s.db", Back: true}
	p := &plan.Plan{}
	if err := r.AddStages(p); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range p.Course {
		got = append(got, s.Name+" "+strings.Join(s.Nodes, ","))
	}
	if want := []string{"machines cp-1,lb-1", "control-plane ", "workers w-1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
