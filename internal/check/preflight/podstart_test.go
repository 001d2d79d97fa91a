package preflight

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/node"
)

func TestLeftoversThatKeepPodsFromStarting(t *testing.T) {
	for want, change := range map[string]func(*node.Facts){
		"ip link delete dev cilium_vxlan": func(f *node.Facts) { f.RivalTunnels = []string{"cilium_vxlan"} },
		"0 MiB free below /run":           func(f *node.Facts) { f.DiskFree["/run"] = 512 << 10 },
	} {
		c := cluster()
		machines := fit(c)
		change(&machines[1].Facts)
		if found := Check(c, ours, machines); len(found) != 1 || found[0].Warning || !strings.Contains(found[0].What+found[0].Remedy, want) {
			t.Errorf("found %+v, want a refusal with %q", found, want)
		}
	}
}
