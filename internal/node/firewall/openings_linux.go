package firewall

import (
	"net/netip"
	"slices"
	"strconv"

	"go4.org/netipx"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node"
)

// direction is the way of a packet through the machine.
type direction string

const (
	input   direction = "input"
	forward direction = "forward"
	output  direction = "output"
)

// opening is a [node.Flow] as one machine sees it.
type opening struct {
	flow      node.Flow
	direction direction

	// peers are the addresses at the other end, or for a routed flow those of the pods. The zero prefix is any address.
	peers []netip.Prefix

	// toPeers is set if peers are the destination of the first packet, and not its source.
	toPeers bool
}

// openingsOf returns what the machine of f must let pass.
func openingsOf(f node.Firewall) (out []opening) {
	isIn := func(g node.Group) bool { return g == node.Anyone || contains(f.Groups[g], f.Address) }
	add := func(flow node.Flow, d direction, toPeers bool, groups ...node.Group) {
		o := opening{flow: flow, direction: d, toPeers: toPeers}
		for _, g := range groups {
			if g == node.Anyone {
				o.peers = append(o.peers, netip.Prefix{})
			}
			for _, p := range f.Groups[g] {
				if !p.IsSingleIP() || p.Addr() != f.AddressFor(p.Addr()) { // loopback is always open
					o.peers = append(o.peers, p)
				}
			}
		}
		if len(o.peers) > 0 {
			out = append(out, o)
		}
	}
	for _, flow := range f.Flows {
		switch {
		case flow.Routed && isIn(node.Nodes) && flow.To == node.Anyone:
			add(flow, forward, false, flow.From...)
		case flow.Routed && isIn(node.Nodes):
			add(flow, forward, true, flow.To)
		case !flow.Routed:
			if isIn(flow.To) {
				add(flow, input, false, flow.From...)
			}
			if slices.ContainsFunc(flow.From, isIn) {
				add(flow, output, true, flow.To)
			}
		}
	}
	return out
}

func contains(prefixes []netip.Prefix, address netip.Addr) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(address) })
}

// withMembers returns f with the addresses that were read from the API, and with each group summarized.
func withMembers(f node.Firewall, members node.AddressGroups) node.Firewall {
	groups := node.AddressGroups{}
	for g, declared := range f.Groups {
		if f.Provisional && len(members[g]) > 0 { // the machine's own Node may not exist yet
			declared = slices.DeleteFunc(slices.Clone(declared), func(p netip.Prefix) bool { return !p.Contains(f.AddressFor(p.Addr())) })
		}
		// A kubelet may write any address. ufw fails at one of a family that it has turned off.
		added := slices.DeleteFunc(slices.Clone(members[g]), func(p netip.Prefix) bool {
			return !f.AddressFor(p.Addr()).IsValid() || contains(f.Groups[node.Pods], p.Addr())
		})
		groups[g] = summarize(slices.Concat(declared, added))
	}
	f.Groups = groups
	return f
}

// mostListed is the size up to which a group is a list of single addresses. ufw takes a fifth of a second for each rule.
const mostListed = 16

// summarize sorts prefixes, and removes duplicates. If there are many, it joins neighbors. It never adds an address.
func summarize(prefixes []netip.Prefix) []netip.Prefix {
	slices.SortFunc(prefixes, netipx.ComparePrefix)
	if prefixes = slices.Compact(prefixes); len(prefixes) <= mostListed {
		return prefixes
	}
	return setOf(prefixes).Prefixes()
}

func setOf(prefixes []netip.Prefix) *netipx.IPSet {
	var b netipx.IPSetBuilder
	for _, p := range prefixes {
		b.AddPrefix(p)
	}
	set, _ := b.IPSet() // it leaves out invalid prefixes, and is otherwise complete
	return set
}

// formatPrefix omits the length of a single address, as the tools do when they list their rules.
func formatPrefix(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

func formatPrefixes(prefixes []netip.Prefix) (out []string) {
	for _, p := range prefixes {
		out = append(out, formatPrefix(p))
	}
	return out
}

// formatPorts returns each range as one port, or as two with dash between them.
func formatPorts(ports [][2]int, dash string) (out []string) {
	for _, r := range ports {
		text := strconv.Itoa(r[0])
		if r[1] != r[0] {
			text += dash + strconv.Itoa(r[1])
		}
		out = append(out, text)
	}
	return out
}

// protocolNumber returns the IP protocol of a [node.Flow], or 0 if it has all.
func protocolNumber(name string) byte {
	return map[string]byte{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP, "vrrp": 112}[name]
}

// without returns the elements of all that are not in others.
func without(all, others []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(others, s) })
}
