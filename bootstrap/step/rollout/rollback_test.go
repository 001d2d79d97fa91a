package rollout

import (
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/bootstrap/step/membership"
)

// TestNoSnapshotForNothing: where no member comes or goes, nobody is asked for one.
func TestNoSnapshotForNothing(t *testing.T) {
	r := &Rollout{Fleet: fleettest.New(t)}
	members := membership.NoChanges(r.Fleet, nil)
	members.Members, members.Healthy = fleettest.Members(1, 2, 3), fleettest.PeerURLs(1, 2, 3)
	if steps := r.SnapshotStep(members.ChangesMembers()); len(steps) > 0 {
		t.Errorf("%+v", steps)
	}
}
