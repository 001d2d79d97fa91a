package status

import (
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
