package vitals

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestCNITroubleFollowsTheDelegate(t *testing.T) {
	m := nodetest.New(t)
	want := func(trouble string) {
		t.Helper()
		if got, err := cniTrouble(t.Context(), m); err != nil || !strings.Contains(got, trouble) {
			t.Errorf("got %q, %v; want %q", got, err, trouble)
		}
	}
	nodetest.Write(t, m, "/etc/cni/net.d/10-slipway.conflist", `{"plugins": [{"delegateFile": "/etc/cni/net.d/slipway.d/node.conflist"}]}`)
	want("node.conflist is missing")
	nodetest.Write(t, m, "/etc/cni/net.d/slipway.d/node.conflist", `{"plugins": [{"type": "portmap"}]}`)
	want("needs /opt/cni/bin/portmap")
}
