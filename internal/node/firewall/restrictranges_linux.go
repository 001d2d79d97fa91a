package firewall

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node"
)

// closeRanges drops packets to the ranges of pods and Services, unless they come from a node or a pod.
// It judges a packet before its destination is translated. So NodePorts, host ports and LoadBalancer addresses stay open.
func (t *table) closeRanges(f node.Firewall) {
	const (
		translated                  = 1 << 5 // IPS_DST_NAT
		solicitation, advertisement = 135, 136
	)
	arriving, own := t.baseChain("prerouting", nftables.ChainHookPrerouting, beforeDNAT), t.chain("pods-and-services")
	accept, jump := &expr.Verdict{Kind: expr.VerdictAccept}, &expr.Verdict{Kind: expr.VerdictJump, Chain: own.Name}
	members := slices.Concat(f.Groups[node.Nodes], f.Groups[node.Pods])
	for _, address := range addressesOf(f) {
		is4, suffix := address.Is4(), suffixOf(f, address)
		t.rule(arriving, append(t.lookup("services"+suffix, is4, destination, f.Groups[node.Services], false), jump)...)
		toPods := t.lookup("pods"+suffix, is4, destination, f.Groups[node.PrivatePods], false)
		// Some pod networks pass a packet through this hook again, after its translation.
		t.rule(arriving, slices.Concat(toPods, hasBit(&expr.Ct{Key: expr.CtKeySTATUS, Register: 1}, translated), []expr.Any{accept})...)
		t.rule(arriving, slices.Concat(toPods, []expr.Any{jump})...)
		t.rule(own, append(t.lookup("members"+suffix, is4, source, members, false), accept)...)
	}
	// Pods look for their neighbors from link-local addresses. No node forwards such a packet.
	t.rule(own, append(t.lookup("link-local", false, source, []netip.Prefix{netip.MustParsePrefix("fe80::/10")}, false),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, equals(unix.IPPROTO_ICMPV6),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Len: 1},
		&expr.Range{Op: expr.CmpOpEq, Register: 1, FromData: []byte{solicitation}, ToData: []byte{advertisement}},
		accept)...)
	t.rule(own, &expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop})
}

// sendFromDeclaredAddress gives the machine's declared address to what it sends or masquerades to the pods of other
// nodes. The kernel could choose another address of the interface, which those nodes would drop.
func (t *table) sendFromDeclaredAddress(f node.Firewall) {
	const kubeProxyMark = 0x4000 // on packets that kube-proxy is going to masquerade
	leaving := t.chain("postrouting")
	leaving.Type, leaving.Hooknum = nftables.ChainTypeNAT, nftables.ChainHookPostrouting
	leaving.Priority = nftables.ChainPriorityRef(beforeMasquerade)
	for _, address := range addressesOf(f) {
		is4, suffix, nextHop := address.Is4(), suffixOf(f, address), expr.RtNexthop6
		if is4 {
			nextHop = expr.RtNexthop4
		}
		toPods := t.lookup("to-pods"+suffix, is4, destination, f.Groups[node.PrivatePods], false)
		nodes := t.addressSet("next-hops"+suffix, is4, f.Groups[node.Nodes])
		for _, sender := range [][]expr.Any{
			t.lookup("from-pods"+suffix, is4, source, f.Groups[node.Pods], true),
			hasBit(&expr.Meta{Key: expr.MetaKeyMARK, Register: 1}, kubeProxyMark),
		} {
			t.rule(leaving, slices.Concat(toPods, sender, []expr.Any{
				&expr.Rt{Key: nextHop, Register: 1}, &expr.Lookup{SourceRegister: 1, SetName: nodes.Name, SetID: nodes.ID},
				&expr.Immediate{Register: 1, Data: address.AsSlice()},
				&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(familyNumber(is4)), RegAddrMin: 1, FullyRandom: true},
			})...)
		}
	}
}

// hasBit returns the expressions that match if bit is set in the number that load reads.
func hasBit(load expr.Any, bit uint32) []expr.Any {
	mask, zero := binaryutil.NativeEndian.PutUint32(bit), make([]byte, 4)
	return []expr.Any{load, &expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: mask, Xor: zero}, equals(mask...)}
}

// addressesOf returns the machine's declared address in each IP family of the cluster.
func addressesOf(f node.Firewall) []netip.Addr {
	return slices.DeleteFunc([]netip.Addr{f.Address, f.SecondaryAddress}, func(a netip.Addr) bool { return !a.IsValid() })
}

// suffixOf returns the end of the names of the sets for the IP family of address.
func suffixOf(f node.Firewall, address netip.Addr) string {
	if address == f.Address {
		return ""
	}
	return "-secondary"
}
