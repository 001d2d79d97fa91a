package restore

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/internal/node"
)

// TestRestoreRevisions: later than any that a client can have seen, whoever knows of those.
func TestRestoreRevisions(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		before journal.Restore
		live   *LiveData
		at     time.Time // the zero time is before all that there is
		base   int64
	}{
		"nothing answers":            {journal.Restore{}, nil, time.Time{}, 4000 + journal.MinRevisionBump},
		"it went on":                 {journal.Restore{}, &LiveData{Revision: 9000}, time.Time{}, 9000 + journal.MinRevisionBump},
		"it is behind":               {journal.Restore{}, &LiveData{Revision: 100}, time.Time{}, 4000 + journal.MinRevisionBump},
		"restored once":              {journal.Restore{Begun: time.Now(), Finished: time.Now(), Base: journal.MinRevisionBump}, nil, time.Time{}, 2 * journal.MinRevisionBump},
		"nobody knows":               {journal.Restore{}, nil, now, now.UnixMicro()},
		"it is ahead of the clock":   {journal.Restore{}, &LiveData{Revision: now.UnixMicro() - 5}, now, now.UnixMicro() - 5 + journal.MinRevisionBump},
		"restored once, and went on": {journal.Restore{Begun: time.Now(), Finished: time.Now(), Base: journal.MinRevisionBump}, &LiveData{Revision: journal.MinRevisionBump + 77}, time.Time{}, 2*journal.MinRevisionBump + 77},
	} {
		r, _ := opened(t, nil)
		if err := errors.Join(r.fleet.Dir.Put(journal.RestoreFile, c.before), r.resume()); err != nil {
			t.Fatal(err)
		}
		setRevisions(&r.journal, r.source.revision, c.live, c.at)
		if j := r.journal; j.Base != c.base || j.Bump != c.base-4000 || !j.Finished.IsZero() {
			t.Errorf("%s: %+v, want base %d", name, j, c.base)
		}
	}
}

func TestRestoreResumes(t *testing.T) {
	r, _ := opened(t, nil)
	j := r.journal
	j.Begun, j.Bump, j.Base, j.HasData = time.Now().UTC().Truncate(time.Second), 7, 4007, true
	if err := r.fleet.Dir.Put(journal.RestoreFile, j); err != nil {
		t.Fatal(err)
	}
	err := r.resume()
	setRevisions(&r.journal, r.source.revision, &LiveData{Revision: 1 << 40}, time.Now())
	if err != nil || !cmp.Equal(r.journal, j) {
		t.Errorf("%v, %+v", err, r.journal)
	}
	fleettest.WantErrorContains(t, journal.GuardRestore(r.fleet), "is unfinished")
	r.source.sum = "another"
	fleettest.WantErrorContains(t, r.resume(), "is unfinished, of other data than that of")
	r.source.sum = j.SHA256
	j.Members = "cp-9=https://10.0.0.19:2380"
	if err := r.fleet.Dir.Put(journal.RestoreFile, j); err != nil {
		t.Fatal(err)
	}
	fleettest.WantErrorContains(t, r.resume(), "the control planes in the file are others")
	r.options.Anew = true
	if err := r.resume(); err != nil || r.journal.HasData || r.journal.Base != j.Base {
		t.Errorf("%v, %+v", err, r.journal)
	}
}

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
