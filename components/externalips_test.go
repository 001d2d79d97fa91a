package components

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/config"
)

func TestReservedRanges(t *testing.T) {
	ip := netip.MustParseAddr
	c := &config.Cluster{
		Network: config.DefaultNetwork(4), Endpoint: netip.MustParseAddrPort("10.0.0.100:6443"),
		PKI:          config.PKI{ExtraSANs: []string{"api.example.com", "192.0.2.1"}},
		AddressPools: []config.AddressPool{{Ranges: []config.AddressRange{{First: ip("10.0.0.201"), Last: ip("10.0.0.220")}}}},
		Nodes: []config.Node{
			{Role: config.LoadBalancer, Address: ip("10.0.0.31")},
			{Role: config.Worker, Address: ip("10.0.0.21"), SSHAddress: "192.168.0.21", BMC: &config.BMC{Address: "192.168.1.21:8443"}},
		},
	}
	for address, want := range map[string]bool{
		"10.244.3.4": true, "10.96.0.10": true, "10.0.0.100": true, "192.0.2.1": true, "10.0.0.31": true, "192.168.0.21": true, "192.168.1.21": true,
		"10.0.0.200": false, "10.0.0.201": true, "10.0.0.220": true, "10.0.0.221": false, "192.0.2.2": false,
	} {
		if got := slices.ContainsFunc(ReservedRanges(c), func(r netip.Prefix) bool { return r.Contains(ip(address)) }); got != want {
			t.Errorf("%s is reserved: %t", address, got)
		}
	}
}
