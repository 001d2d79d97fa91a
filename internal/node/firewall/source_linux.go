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

// sendFromDeclaredAddress gives the machine's declared address to what it sends or masquerades to the closed ports and
// the pods of other machines. The kernel could choose another of its addresses, which those machines would drop.
func (t *table) sendFromDeclaredAddress(f node.Firewall) {
	leaving := t.chain("postrouting")
	leaving.Type, leaving.Hooknum = nftables.ChainTypeNAT, nftables.ChainHookPostrouting
	leaving.Priority = nftables.ChainPriorityRef(beforeMasquerade)
	for _, address := range addressesOf(f) {
		matches := t.matchClosedPorts(f, address)
		if f.DirectRoutes {
			matches = append(matches, t.matchRoutedPods(f, address)...)
		}
		for _, match := range matches {
			t.rule(leaving, slices.Concat(match, []expr.Any{
				&expr.Immediate{Register: 1, Data: address.AsSlice()},
				&expr.NAT{Type: expr.NATTypeSourceNAT, Family: uint32(familyNumber(address.Is4())), RegAddrMin: 1, FullyRandom: true},
			})...)
		}
	}
}

// matchClosedPorts matches the connections that the machine may open to closed ports, in the IP family of address,
// unless their source stays one that is admitted. VXLAN and VRRP choose the declared address themselves.
func (t *table) matchClosedPorts(f node.Firewall, address netip.Addr) (matches [][]expr.Any) {
	for _, flow := range restrictedFlows(f) {
		admitted := sourcesOf(f, flow)
		if flow.Protocol != "tcp" || !contains(admitted, address) {
			continue
		}
		admitted = without(admitted, f.Groups[node.PrivatePods]) // they are going to be masqueraded
		name := flow.Name + suffixOf(f, address)
		ends := slices.Concat(t.lookup("send-to-"+name, address.Is4(), destination, f.Groups[flow.To], false),
			t.lookup("send-from-"+name, address.Is4(), source, admitted, true))
		for _, port := range matchPorts(flow) {
			matches = append(matches, slices.Concat(ends, port))
		}
	}
	return matches
}

// matchRoutedPods matches what goes to the pods of another node without a tunnel, in the IP family of address, unless
// it keeps the address of a pod.
func (t *table) matchRoutedPods(f node.Firewall, address netip.Addr) [][]expr.Any {
	const kubeProxyMark = 0x4000 // on packets that kube-proxy is going to masquerade
	is4, suffix, nextHop := address.Is4(), suffixOf(f, address), expr.RtNexthop6
	if is4 {
		nextHop = expr.RtNexthop4
	}
	nodes := t.addressSet("next-hops"+suffix, is4, f.Groups[node.Nodes])
	toPods := slices.Concat(t.lookup("to-pods"+suffix, is4, destination, f.Groups[node.PrivatePods], false), []expr.Any{
		&expr.Rt{Key: nextHop, Register: 1}, &expr.Lookup{SourceRegister: 1, SetName: nodes.Name, SetID: nodes.ID},
		// A route through a tunnel of IP in IP, such as Calico's, has a node as its next hop, too.
		&expr.Meta{Key: expr.MetaKeyOIFTYPE, Register: 1}, differs(binaryutil.NativeEndian.PutUint16(unix.ARPHRD_TUNNEL)...),
	})
	return [][]expr.Any{
		slices.Concat(toPods, t.lookup("from-pods"+suffix, is4, source, f.Groups[node.Pods], true)),
		slices.Concat(toPods, hasBit(&expr.Meta{Key: expr.MetaKeyMARK, Register: 1}, kubeProxyMark)),
	}
}
