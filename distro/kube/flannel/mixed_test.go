package flannel

import (
	"strings"
	"testing"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/lease"
)

func TestMixedBackends(t *testing.T) {
	for _, c := range []struct {
		own, other string
		direct     bool
	}{{"vxlan", "vxlan", false}, {"vxlan", "host-gw", true}, {"host-gw", "vxlan", true}, {"host-gw", "host-gw", true}} {
		t.Run(c.own+" to "+c.other, func(t *testing.T) {
			ownNetwork(t)
			shell(t, `ip link add eth0 index 70 up type veth peer switch; ip link set switch up; ip address add 10.0.0.1/24 dev eth0
				ip link add flannel.1 up type vxlan id 1 dstport 8472 dev eth0; ip route add 10.244.2.0/24 via 10.244.2.0 dev flannel.1 onlink`)
			err := mixedLeases{backend: c.own, address: "10.0.0.1", link: 70}.route(&lease.Event{Type: lease.EventAdded, Lease: lease.Lease{
				Subnet: ip.IP4Net{IP: ip.MustParseIP4("10.244.2.0"), PrefixLen: 24},
				Attrs:  lease.LeaseAttrs{BackendType: c.other, PublicIP: ip.MustParseIP4("10.0.0.2")},
			}})
			if err != nil {
				t.Fatal(err)
			}
			if err := removeTunnel([]peer{{pods: "10.244.2.0/24"}}); err != nil {
				t.Fatal(err)
			}
			got := shell(t, "ip route; ip link")
			if strings.Contains(got, "10.244.2.0/24 via 10.0.0.2 dev eth0") != c.direct || strings.Contains(got, tunnelName) == c.direct {
				t.Errorf("want a plain route instead of the tunnel: %v, got\n%s", c.direct, got)
			}
		})
	}
}
