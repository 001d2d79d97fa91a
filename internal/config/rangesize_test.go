package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

func TestRangesAreJudgedAsKubernetesDoes(t *testing.T) {
	const v4, v6, dual = `"192.168.0.${each.key}"`, `"fd99::${each.key}"`, `["192.168.0.${each.key}", "fd99::${each.key}"]`
	for _, c := range []struct{ address, network, masks, gates, want string }{
		{v6, `pods = "fd00:1::/112"`, `node-cidr-mask-size-ipv6 = 120`, "", ""},
		{v6, `pods = "fd00:1::/112"`, `"--node-cidr-mask-size" = 120`, "", ""},
		{v6, `pods = "fd00:1::/112"`, ``, "", "Range too small"},
		{v6, ``, `node-cidr-mask-size = 65`, "", "Range too large"},
		{v6, `pods = "fd00::/40"`, `node-cidr-mask-size = 56`, "", ""},
		{v6, ``, `node-cidr-mask-size-ipv4 = 24`, "", "Mask of another IP family"},
		{v4, ``, `node-cidr-mask-size-ipv6 = 64`, "", "Mask of another IP family"},
		{v4, ``, `node-cidr-mask-size-ipv6 = 0`, "", ""},
		{v4, `pods = "10.1.0.0/24"`, `node-cidr-mask-size = 25`, "", ""},
		{v4, `pods = "10.1.0.0/24"`, ``, "", "Range too small"},
		{v4, `pods = "11.0.0.0/8"`, `node-cidr-mask-size-ipv4 = 26`, "", ""},
		{v4, `pods = "32.0.0.0/7"`, ``, "", ""},
		{v4, ``, `node-cidr-mask-size = 16`, "", "Range too small"},
		{v4, ``, `node-cidr-mask-size = 15`, "", "Range too small"},
		{v4, ``, `node-cidr-mask-size = 31`, "", "Bad mask"},
		{v4, `plugin = false`, `node-cidr-mask-size = 32`, "", ""},
		{v4, ``, `node-cidr-mask-size = "/24"`, "", "Bad mask"},
		{v4, ``, `node-cidr-mask-size = 25, node-cidr-mask-size-ipv4 = 25`, "", "Mask set twice"},
		{v4, "plugin = false\npods = false", `node-cidr-mask-size-ipv6 = 64`, "", ""},
		{dual, ``, `node-cidr-mask-size = 25`, "", "One mask for two IP families"},
		{dual, `pods = ["10.1.0.0/24", "fd00:1::/112"]`, `node-cidr-mask-size-ipv4 = 26, node-cidr-mask-size-ipv6 = 120`, "", ""},
		{dual, `pods = ["10.1.0.0/24", "fd00:1::/112"]`, `node-cidr-mask-size-ipv4 = 26`, "", "Range too small"},
		{v4, `services = "11.0.0.0/8"`, ``, "", ""},
		{v4, `services = "11.0.0.0/8"`, ``, "DisableAllocatorDualWrite=false", "Range too large"},
		{v6, `services = "fd01::/64"`, ``, "", ""},
		{v6, `services = "fd01::/63"`, ``, "", "Range too large"},
	} {
		_, err := validated(fmt.Sprintf(`cluster "a" { kubernetes = %q }
network {
%s
}
component "kube-controller-manager" { flags = { %s } }
component "kube-apiserver" { flags = { feature-gates = %q } }
node "n" {
  for_each = { 1 = "control-plane", 2 = "worker" }
  role     = each.value
  address  = %s
}`, kubeversion.Default(), c.network, c.masks, c.gates, c.address), "")
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s with %s: got %v, want %q", c.network, c.masks, err, c.want)
		}
	}
}
