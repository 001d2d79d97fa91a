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

// The requests for a kubelet's logs and for a token pass admission, too.
func TestWebhookExplainsWhatQuotesIt(t *testing.T) {
	const gone = `{
		"Validating": {"items": [{"metadata": {"name": "guard"}, "webhooks": [{
			"name": "guard.test", "clientConfig": {"service": {"namespace": "shop", "name": "gone"}},
			"rules": [{"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*/*"]}]}]}]},
		"Kubelets": {"w-1": "Internal error occurred: failed calling webhook \"guard.test\": service \"gone\" not found"}
	}`
	text, err := json.Marshal(patch(t, patch(t, decode(t, readRecordings(t)["healthy"]), settled), gone))
	must(t, err)
	e, err := diagnosetest.Unmarshal(text)
	must(t, err)
	d := diagnose.Cluster(e)
	if len(d.Findings) != 1 || !strings.Contains(d.Findings[0].What, "guard.test") {
		t.Errorf("got%s\nwant the webhook as the only finding", describe("", d))
	}
}
