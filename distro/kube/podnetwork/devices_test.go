package podnetwork

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// slipway-network may give a new bridge its address before the CNI plugin does. Pods cache the MAC of their gateway.
func TestTheBridgeKeepsItsMAC(t *testing.T) {
	bootMachine(t)
	shell(t, "ip link add cni0 type bridge")
	mustSync(t, startRouter(subnetlease.VXLAN, previous{}))
	const lowest = "02:00:00:00:00:01"
	got := shell(t, "ip link add veth0 address "+lowest+" master cni0 type veth peer pod; ip link show cni0")
	if strings.Contains(got, lowest) {
		t.Errorf("the bridge has taken the MAC of a pod's port: %s", got)
	}
}
