package components

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
)

// TestOtherNetwork: neither the API nor a machine gets what the user's network replaces.
func TestOtherNetwork(t *testing.T) {
	for _, proxy := range []string{"nftables", config.Off} {
		in := load(t, "vip")
		n := &in.Cluster.Network
		n.Plugin, n.Proxy, n.Backend, n.Pods = config.Off, proxy, "", netip.Prefix{}
		objects, err := in.Objects()
		if err != nil {
			t.Fatal(err)
		}
		for name, part := range map[string]any{"objects": objects, "cp-1": in.state(t, "cp-1"), "w-1": in.state(t, "w-1")} {
			text, err := json.Marshal(part)
			if err != nil {
				t.Fatal(err)
			}
			for word, want := range map[string]bool{in.ref("slipway-network"): false, in.ref("kube-proxy"): n.HasProxy(), "invalid Prefix": false} {
				if got := strings.Contains(string(text), word); got != want {
					t.Errorf("proxy %s: %s has %q: %v", proxy, name, word, got)
				}
			}
		}
	}
}
