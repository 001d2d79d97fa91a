package charts

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
)

func TestRenamedReleaseInheritsKeptObjects(t *testing.T) {
	const (
		kept   = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: web, name: kept}}"
		victim = "\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {namespace: web, name: victim}}"
	)
	for name, c := range map[string]struct {
		objects string
		old     change
		takes   bool
		warning string
	}{
		"renamed":               {kept, change{history: parseHistory("deployed")}, true, "it takes over"},
		"with another's object": {kept + victim, change{history: parseHistory("deployed")}, false, "not its own: ConfigMap web/victim"},
		"forgotten":             {kept, change{isForgotten: true}, false, "would be refused"},
	} {
		old := &release{Chart: config.Chart{Namespace: "web", Name: "shop"}, change: &c.old}
		ch := &change{action: install, refused: "it cannot be imported", isConflict: true}
		ch.after.Objects = parseObjects(t, c.objects)
		r := &release{Chart: config.Chart{Namespace: "web", Name: "store"}, change: ch}
		charts, client := &Charts{leaving: []*release{old}}, newClient(t)
		if takes, err := charts.mayTakeOwnership(t.Context(), client, r); err != nil || takes != c.takes {
			t.Errorf("%s: got %t, %v", name, takes, err)
		}
		err := charts.warnOfConflicts(t.Context(), client, r)
		if err != nil || len(ch.warnings) == 0 || !strings.Contains(ch.warnings[0], c.warning) {
			t.Errorf("%s: got %q, %v; want %q", name, ch.warnings, err, c.warning)
		}
	}
}
