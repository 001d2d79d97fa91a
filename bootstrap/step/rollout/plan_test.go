package rollout

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// TestThePlanShowsWhatLeavingTakes: a control plane that leaves is drained and cleaned, which takes longer than to remove a dead member.
// The load balancers of the others restart a second time.
func TestThePlanShowsWhatLeavingTakes(t *testing.T) {
	r := newRolling(t)
	gone := fleettest.Plane(3)
	gone.Host, gone.Facts.Cluster = &host.Local{}, r.Certs.ClusterID()
	r.Former = []*fleet.Machine{gone}
	r.Members, r.Healthy = fleettest.Members(1, 2, 3), fleettest.Voting(1, 2, 3)
	if err := r.Dir.PutTimings([]statedir.Timing{{Stage: "members", Took: 4 * time.Second}, {Stage: "remove", Took: time.Minute}}); err != nil {
		t.Fatal(err)
	}
	p := &plan.Plan{}
	if err := r.AddStages(p); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, s := range p.Course {
		got = append(got, s.Name)
		if s.Name == membership.StepLeave.Stage() && s.Estimate != 60 {
			t.Errorf("%+v", s)
		}
	}
	if diff := cmp.Diff([]string{"snapshot", "remove", "balancers"}, got); diff != "" {
		t.Error(diff)
	}
}
