package status

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
)

func TestAway(t *testing.T) {
	for name, c := range map[string]struct {
		manual    bool
		operation string
		warning   bool
	}{
		"node out":             {manual: true, warning: true},
		"maintain is at work":  {operation: "slipway maintain is at work", warning: true},
		"maintain has stopped": {},
	} {
		s := &status.Status{
			Operation: c.operation, Nodes: []status.Node{{Name: "w-1", Away: true}, {Name: "w-2"}},
			Problems: []check.Problem{{Node: "w-1"}, {Node: "w-2"}, {Node: "w-1"}},
		}
		absences{"w-1": {Manual: c.manual}}.report(&fleet.Fleet{Cluster: new(config.Cluster)}, s)
		if p := s.Problems; len(p) != 2 || p[0].Node != "w-2" || p[1].Topic != check.TopicAway ||
			p[1].Warning != c.warning {
			t.Errorf("%s: %+v", name, p)
		}
	}
}

// Somebody may be working inside a machine that is out.
func TestRemedyOfAStoppedClusterLeavesMachinesOff(t *testing.T) {
	c := &config.Cluster{Nodes: []config.Node{{Name: "cp-1", Role: config.ControlPlane}, {Name: "cp-2", Role: config.ControlPlane}}}
	s := &status.Status{Nodes: []status.Node{{Name: "cp-1", Away: true}}}
	absences{"cp-1": {Manual: true, Stopped: true}, "cp-2": {Manual: true}}.report(&fleet.Fleet{Cluster: c}, s)
	if remedy := s.Problems[0].Remedy; !strings.Contains(remedy, "slipway start --except cp-2") {
		t.Error(remedy)
	}
}
