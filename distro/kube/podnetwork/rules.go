package podnetwork

import (
	"context"
	"fmt"
	"net/netip"

	"sigs.k8s.io/knftables"
)

// masqueradeChain has upstream's name.
const masqueradeChain = "postrtg"

// loopbackChain blocks pods from the node's loopback addresses, which portmap makes routable on the bridge. The
// kubelet has a chain in iptables for that, but does not put it back after each flush.
const loopbackChain = "loopback"

// kubeProxyMark is on packets whose source kube-proxy translates.
const kubeProxyMark = "0x4000"

// raiseTables writes the table of one IP family. With masquerade, the pods of network leave it with the node's address,
// except for multicast. It changes the kernel in one transaction.
// flannel's own package runs nft a dozen times, which delays a new node by seconds.
//
// Forwarding needs no rule: with nftables, an accept in this table could not overrule a drop in another.
func raiseTables(ctx context.Context, network netip.Prefix, masquerade bool) error {
	f := familyOf(network.Addr())
	nft, err := knftables.New(f.nftables, f.table())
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
	if masquerade {
		tx.Add(&knftables.Rule{Chain: chain.Name, Rule: fmt.Sprintf(
			"%[1]s saddr %[2]s %[1]s daddr != %[2]s %[1]s daddr != %[3]s meta mark != %[4]s masquerade fully-random",
			f.nftables, network, f.multicast, kubeProxyMark)})
	}
	if f == ipv4 { // IPv6 never routes to loopback
		guardLoopback(tx)
	}
	if err := nft.Run(ctx, tx); err != nil {
		return fmt.Errorf("nftables rules of table %s: %w", f.table(), err)
	}
	return nil
}

func guardLoopback(tx *knftables.Transaction) {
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
}
