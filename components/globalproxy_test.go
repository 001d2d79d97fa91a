package components

import (
	"bytes"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
)

func TestTheKubeletBypassesAGlobalProxy(t *testing.T) {
	in := load(t, "vip")
	name := in.Cluster.Nodes[0].Name
	for _, proxy := range []bool{false, true} {
		facts := in.Facts[name]
		facts.GlobalProxy = proxy
		in.Facts[name] = facts
		if unit := in.file(t, name, layout.Units+"/kubelet.service"); bytes.Contains(unit, []byte("NO_PROXY=*")) != proxy {
			t.Errorf("with a proxy %t:\n%s", proxy, unit)
		}
	}
}
