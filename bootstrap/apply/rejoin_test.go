package apply

import (
	"testing"
)

// TestLost: only a kubelet that ran before, unchanged, can have missed that its Node is gone.
func TestLost(t *testing.T) {
	r := newApply(t)
	for _, m := range r.fleet.Machines {
		m.Facts.Cluster = r.fleet.Certs.ClusterID()
	}
	if lost := unregistered(r.fleet, map[string]bool{"cp-1": true}); len(lost) != 1 || lost[0].Node.Name != "w-1" {
		t.Errorf("%d lost", len(lost))
	}
	r.fleet.Machines[1].Facts.Cluster = ""
	if lost := unregistered(r.fleet, map[string]bool{"cp-1": true}); len(lost) != 0 {
		t.Errorf("%d lost, of which one is bare", len(lost))
	}
}
