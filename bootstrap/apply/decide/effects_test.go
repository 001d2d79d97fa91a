package decide

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

func TestEffectsOfTheUsersWorkloads(t *testing.T) {
	const down, rolls, unknown = "are down until", "step by step", "cannot tell"
	for _, c := range []struct{ id, spec, want string }{
		{"Deployment default/a", "template: {a: 2}", rolls},
		{"Deployment default/a", "template: {a: 2}, strategy: {type: Recreate}", down},
		{"StatefulSet default/a", "template: {a: 2}", down},
		{"StatefulSet default/a", "template: {a: 2}, replicas: 3", rolls},
		{"Deployment default/a", "template: {a: 1}, replicas: 3", unknown},
	} {
		p := &plan.Plan{Manifests: []plan.Object{{ID: c.id, Action: node.Update, Before: "spec: {template: {a: 1}}", After: "spec: {" + c.spec + "}"}}}
		plan.SummarizeRestarts(p)
		got := Input{File: new(config.Cluster)}.Effects(p, Course{})
		if len(got) != 2 || got[0] != "The API stays up" || !strings.Contains(got[1], c.want) {
			t.Errorf("%s with %s: got %q, want %q", c.id, c.spec, got, c.want)
		}
	}
}
