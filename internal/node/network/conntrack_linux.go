package network

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/node/machine"
)

// DeleteStaleConntrack deletes the conntrack entries of TCP connections to the Service range that began before kube-proxy
// had rules, and returns how many. The kernel would keep them for two minutes and misroute every retry. kube-proxy does
// this for UDP only.
func DeleteStaleConntrack(_ context.Context, _ machine.Machine, services netip.Prefix) (uint, error) {
	family := netlink.InetFamily(nl.GetIPFamily(services.Addr().AsSlice()))
	n, err := netdump.Retry(func() (uint, error) {
		return netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, untranslated{services})
	})
	if err != nil {
		return n, fmt.Errorf("delete conntrack entries for %s: %w", services, err)
	}
	return n, nil
}

type untranslated struct{ services netip.Prefix }

func (u untranslated) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	tcp, isTCP := flow.ProtoInfo.(*netlink.ProtoInfoTCP)
	to, ok := netip.AddrFromSlice(flow.Forward.DstIP)
	return isTCP && ok && tcp.State == nl.TCP_CONNTRACK_SYN_SENT && u.services.Contains(to.Unmap()) &&
		flow.Reverse.SrcIP.Equal(flow.Forward.DstIP)
}
