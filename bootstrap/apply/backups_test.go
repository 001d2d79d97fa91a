package apply

import (
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

func TestRetiresData(t *testing.T) {
	for o, want := range map[plan.Object]bool{
		{ID: "CustomResourceDefinition ipaddresspools.metallb.io", Action: node.Delete}: true,
		{ID: "Namespace metallb-system", Action: node.Delete}:                           true,
		{ID: "Namespace metallb-system", Action: node.Update}:                           false,
		{ID: "DaemonSet kube-system/kube-proxy", Action: node.Delete}:                   false,
	} {
		if got := retiresData(&plan.Plan{Objects: []plan.Object{o}}); got != want {
			t.Errorf("%s %s: got %t, want %t", o.Action, o.ID, got, want)
		}
	}
}
