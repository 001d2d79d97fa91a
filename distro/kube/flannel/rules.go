package flannel

import (
	"context"
	"fmt"

	"github.com/flannel-io/flannel/pkg/ip"
	"sigs.k8s.io/knftables"
)

// The table and chain have flannel's names, so that our rule replaces those of a flannel that ran on the node before.
const (
	flannelTable    = "flannel-ipv4"
	masqueradeChain = "postrtg"
)

// loopbackChain blocks pods from the node's loopback addresses, which portmap makes routable on the bridge. The
// kubelet has a chain in iptables for that, but does not put it back after each flush.
const loopbackChain = "loopback"

// kubeProxyMark is on packets whose source kube-proxy translates.
const kubeProxyMark = "0x4000"

// raiseTables masquerades what the pods of network send out of it, except multicast, and writes [loopbackChain]. It
// changes the kernel in one transaction.
// flannel's own package runs nft a dozen times, which delays a new node by seconds.
//
// Forwarding needs no rule: with nftables, an accept in this table could not overrule a drop in another.
func raiseTables(ctx context.Context, network ip.IP4Net) error {
	nft, err := knftables.New(knftables.IPv4Family, flannelTable)
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	chain := &knftables.Chain{
		Name: masqueradeChain,
		Type: knftables.PtrTo(knftables.NATType), Hook: knftables.PtrTo(knftables.PostroutingHook), Priority: knftables.PtrTo(knftables.SNATPriority),
	}
	tx := nft.NewTransaction()
	tx.Add(&knftables.Table{})
	tx.Add(chain)
	tx.Flush(chain)
	tx.Add(&knftables.Rule{Chain: chain.Name, Rule: fmt.Sprintf(
		"ip saddr %[1]s ip daddr != %[1]s ip daddr != 224.0.0.0/4 meta mark != %[2]s masquerade fully-random", network, kubeProxyMark)})
	guard := &knftables.Chain{
		Name: loopbackChain,
		Type: knftables.PtrTo(knftables.FilterType), Hook: knftables.PtrTo(knftables.InputHook),
		Priority: knftables.PtrTo(knftables.FilterPriority),
	}
	tx.Add(guard)
	tx.Flush(guard)
	for _, rule := range []string{"ct state established,related accept", "ct status dnat accept", "drop"} {
		rule = fmt.Sprintf("ip daddr 127.0.0.0/8 iifname %q %s", podBridge, rule)
		tx.Add(&knftables.Rule{Chain: guard.Name, Rule: rule})
	}
	if err := nft.Run(ctx, tx); err != nil {
		return fmt.Errorf("nftables rules of table %s: %w", flannelTable, err)
	}
	return nil
}
