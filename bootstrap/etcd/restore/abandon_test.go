package restore

import (
	"context"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/node"
)

// TestAbandonRefused: only a restore that there is, and that nobody keeps any more, can be forgotten.
func TestAbandonRefused(t *testing.T) {
	r, _ := opened(t, nil)
	fleettest.WantErrorContains(t, planAbandon(t.Context(), r.fleet, new(operation.Plan)), "no restore is unfinished")

	j := &journal.Restore{File: "a.slipway", Begun: time.Now()}
	for _, m := range r.fleet.ControlPlanes() {
		m.Facts.EtcdData = node.EtcdDataPresent
	}
	if err := guardReplaced(r.fleet, j); err != nil {
		t.Errorf("nobody keeps it: %v", err)
	}
	var self string
	err := lock.WithCluster(t.Context(), r.fleet, "restore", true, func(context.Context) error {
		self = r.fleet.Operation().Operator
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	r.fleet.Machines[0].Facts.Operation = &node.Operation{Command: "restore", Operator: self}
	fleettest.WantErrorContains(t, guardReplaced(r.fleet, j), "the cluster may be partly restored")
	r.fleet.Machines[0].Facts.Operation, r.fleet.Machines[0].Facts.EtcdData = nil, node.EtcdDataForeign
	fleettest.WantErrorContains(t, guardReplaced(r.fleet, j), "the cluster may be partly restored")

	if err := r.fleet.Dir.Put(journal.RestoreFile, &journal.Restore{File: "a.slipway", Begun: time.Now(), Members: "cp-9=https://10.0.0.19:2380"}); err != nil {
		t.Fatal(err)
	}
	fleettest.WantErrorContains(t, planAbandon(t.Context(), r.fleet, new(operation.Plan)), "it exchanged machines")
}
