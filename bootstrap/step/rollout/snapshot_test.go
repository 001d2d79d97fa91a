package rollout

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/internal/plan"
)

// TestNoSnapshotForNothing: where no member comes or goes, nobody is asked for one.
func TestNoSnapshotForNothing(t *testing.T) {
	r := newRolling(t)
	r.Members, r.Healthy = fleettest.Members(1, 2, 3), fleettest.Voting(1, 2, 3)
	if err := r.KeepBeforeMembers(t.Context()); err != nil || r.Snapshot != "" {
		t.Errorf("%q, %v", r.Snapshot, err)
	}
}

// newRolling is a rollout on New's cluster.
func newRolling(t *testing.T) *Rollout {
	t.Helper()
	return &Rollout{MemberChanges: &membership.MemberChanges{Fleet: fleettest.New(t)}}
}

// TestThePlanShowsTheSnapshot: first, and once, where members change, or the version, or both.
func TestThePlanShowsTheSnapshot(t *testing.T) {
	leaves := membership.MemberChanges{Members: fleettest.Members(1, 2, 3), Healthy: fleettest.Voting(1, 2, 3), Fleet: &fleet.Fleet{Former: []*fleet.Machine{fleettest.Plane(3)}}}
	left := membership.MemberChanges{Members: fleettest.Members(1, 2), Healthy: fleettest.Voting(1, 2), Fleet: &fleet.Fleet{Former: []*fleet.Machine{fleettest.Plane(3)}}}
	for name, test := range map[string]struct {
		members membership.MemberChanges
		rollout *journal.VersionChange
		want    int
	}{
		"nothing of that":         {membership.MemberChanges{Members: fleettest.Members(1)}, nil, 0},
		"a member leaves":         {leaves, nil, 1},
		"a member that left":      {left, nil, 0},
		"the version":             {membership.MemberChanges{}, &journal.VersionChange{From: "1.29.4", To: "1.30.3"}, 1},
		"the version, on its way": {membership.MemberChanges{}, &journal.VersionChange{From: "1.29.4", To: "1.30.3", Snapshot: "/s.db"}, 0},
		"both":                    {leaves, &journal.VersionChange{From: "1.29.4", To: "1.30.3"}, 1},
	} {
		r := newRolling(t)
		run := r.Fleet
		if test.members.Fleet != nil {
			run.Former = test.members.Former
		}
		*r.MemberChanges, r.Change = test.members, test.rollout
		r.Fleet = run
		p := &plan.Plan{}
		if err := r.AddStages(p); err != nil {
			t.Fatal(err)
		}
		shown := 0
		for _, s := range p.Course {
			if s.Name == "snapshot" {
				shown++
			}
		}
		if shown != test.want || shown > 0 && (p.Course[0].Name != "snapshot" || !strings.Contains(p.Course[0].Does, "taken first")) {
			t.Errorf("%s: %+v", name, p.Course)
		}
	}
}
