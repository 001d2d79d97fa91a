package podnetwork

import (
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

func TestFind(t *testing.T) {
	update := func(id, format string) func(before, after string) plan.Object {
		return func(before, after string) plan.Object {
			return plan.Object{ID: id, Action: node.Update, Before: fmt.Sprintf(format, before), After: fmt.Sprintf(format, after)}
		}
	}
	mode := update("ConfigMap kube-system/kube-proxy", `data: {config.conf: "mode: %s"}`)
	backend := update("ConfigMap kube-system/slipway-network", `data: {net-conf.json: '{"Backend": {"Type": %q}}'}`)
	routed := update("ConfigMap kube-system/slipway-network", `data: {net-conf.json: '{"NoMasquerade": [%s]}'}`)
	flag := update("DaemonSet kube-system/slipway-network", `{metadata: {name: slipway-network}, spec: {template: {spec: {containers: [{command: [%q]}]}}}}`)
	annotation := update("DaemonSet kube-system/kube-proxy", `metadata: {annotations: {%s: ""}}`)
	for name, c := range map[string]struct {
		object plan.Object
		want   string
	}{
		"a new cluster":      {plan.Object{ID: "ConfigMap kube-system/slipway-network", Action: node.Create}, ""},
		"another flag":       {flag("--v=1", "--v=2"), ""},
		"upstream's default": {mode("", "iptables"), ""},
		"mode":               {mode("ipvs", "nftables"), "kube-proxy changes from ipvs to nftables"},
		"a broken file":      {mode("[", "nftables"), "from an unknown one to nftables"},
		"rules would stay":   {mode("ipvs", "iptables"), `proxy = "nftables" first`},
		"backend":            {backend("host-gw", "vxlan"), "from host-gw to vxlan, one node at a time. UDP port 8472"},
		"mtu":                {flag("", "--mtu=1300"), "from the detected one to 1300"},
		"masquerade":         {routed("", `"fd00::/56"`), "Masquerading changes from all pods to none in fd00::/56"},
		"cut off":            {annotation(heldAnnotation, "other"), "An unfinished change"},
	} {
		change, err := Find(&config.Cluster{}, &plan.Plan{Objects: []plan.Object{c.object}})
		got := strings.Join(change.Risks(), "; ")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) || c.want == "" && (change != nil || err != nil) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// A DaemonSet alone would roll a kube-proxy that crashes soon after its start over all nodes.
func TestSettingsOfKubeProxyPassTheGate(t *testing.T) {
	change, err := Find(&config.Cluster{}, &plan.Plan{Objects: []plan.Object{{
		ID: "ConfigMap kube-system/kube-proxy", Action: node.Update,
		Before: `data: {config.conf: "{mode: ipvs}"}`, After: `data: {config.conf: "{mode: ipvs, ipvs: {scheduler: lc}}"}`,
	}}})
	if err != nil || change == nil || len(change.Risks()) > 0 {
		t.Errorf("got %+v, %v; want a change without risks", change, err)
	}
}
