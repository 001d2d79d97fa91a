package restore

import (
	"context"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/node"
)

// TestAbandonRefused: only a restore that there is, and that nobody keeps any more, can be forgotten.
func TestAbandonRefused(t *testing.T) {
	r, _ := opened(t, nil)
	fleettest.Says(t, Abandon(t.Context(), r.Fleet), "no restore is unfinished")

	j := &journal.Restore{File: "a.slipway", Begun: time.Now()}
	for _, m := range r.ControlPlanes() {
		m.Facts.EtcdData = node.EtcdDataHere
	}
	if err := guardReplaced(r.Fleet, j); err != nil {
		t.Errorf("nobody keeps it: %v", err)
	}
	var self string
	err := lock.Alone(t.Context(), r.Fleet, "restore", func(context.Context) error {
		self = r.Operation.Operator
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	r.Machines[0].Facts.Operation = &node.Operation{Verb: "restore", Operator: self}
	fleettest.Says(t, guardReplaced(r.Fleet, j), "the cluster may be partly restored")
	r.Machines[0].Facts.Operation, r.Machines[0].Facts.EtcdData = nil, node.EtcdDataOther
	fleettest.Says(t, guardReplaced(r.Fleet, j), "the cluster may be partly restored")

	if err := r.Dir.Put(journal.RestoreFile, &journal.Restore{File: "a.slipway", Begun: time.Now(), Members: "cp-9=https://10.0.0.19:2380"}); err != nil {
		t.Fatal(err)
	}
	fleettest.Says(t, Abandon(t.Context(), r.Fleet), "it exchanged machines")
}
