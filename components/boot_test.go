package components

import (
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config"
)

func TestSwapStaysOffUnlessItIsAllowed(t *testing.T) {
	const kubelet, service = "/etc/systemd/system/kubelet.service.d/50-slipway.conf", "/etc/systemd/system/zramswap.service.d/50-slipway.conf"
	for _, allowed := range []bool{false, true} {
		in := load(t, "vip")
		facts := in.Facts["w-1"]
		facts.SwapServices = []string{"zramswap.service"}
		in.Facts["w-1"] = facts
		in.Cluster.Kubelet.Overlays = config.Overlays{{Config: map[string]any{"failSwapOn": !allowed}}}
		state, before := in.state(t, "w-1"), string(in.file(t, "w-1", kubelet))
		if strings.Contains(before, "swapoff") == allowed || !strings.Contains(before, "--make-rshared") {
			t.Errorf("swap allowed: %t; the kubelet starts after:\n%s", allowed, before)
		}
		if stopped := state["file "+service].File != nil; stopped == allowed {
			t.Errorf("swap allowed: %t; its service is kept from starting: %t", allowed, stopped)
		}
		if inputs := state["unit kubelet.service"].Unit.RestartOn; slices.Contains(inputs, "file "+kubelet) {
			t.Errorf("a running kubelet would restart for %s", kubelet)
		}
	}
}
