package diagnose_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/check/diagnose"
	"github.com/slipway/slipway/internal/check/diagnose/diagnosetest"
)

// A webhook for all resources refuses the repair of its own pods, so the way past it must come first.
func TestWebhookThatBlocksItsRepair(t *testing.T) {
	const scaledToZero = `{
		"Validating": {"items": [{"metadata": {"name": "guard"}, "webhooks": [{
			"name": "guard.test", "clientConfig": {"service": {"namespace": "shop", "name": "web"}},
			"rules": [{"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*"]}]}]}]},
		"Slices":      {"items": {"web-*": null}},
		"Deployments": {"items": {"web": {"spec": {"replicas": 0}}}},
		"Pods":        {"items": {"web-*": null}}
	}`
	text, err := json.Marshal(patch(t, patch(t, decode(t, readRecordings(t)["healthy"]), settled), scaledToZero))
	must(t, err)
	e, err := diagnosetest.Unmarshal(text)
	must(t, err)
	d := diagnose.Cluster(e)
	const want = "`slipway kubectl patch validatingwebhookconfiguration guard -p "
	if len(d.Findings) == 0 || !strings.Contains(d.Findings[0].Remedy, want) {
		t.Errorf("got%s\nwant a first finding whose remedy has %s", describe("", d), want)
	}
}
