package subnetlease

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Lease is an accepted claim.
type Lease struct {
	Node    string
	Subnet  netip.Prefix
	Address netip.Addr
	Backend string
	MAC     MAC // zero unless Backend is VXLAN
}

// Resolve returns the accepted leases and the rejected claims, both sorted by node. The order of claims does not matter. A node that has a valid
// range and has announced nothing yet is in neither list. network is the range of all pods. incumbents has the address to which the caller's
// kernel sends each MAC now, and may be nil.
//
// Accepted ranges do not overlap, and each accepted MAC has one address. Two nodes may have one address: each Node lists its own addresses, so a
// rule against that would let one node cut off another. The node that lies only sends its own traffic away.
func Resolve(network netip.Prefix, claims []Claim, incumbents map[MAC]netip.Addr) ([]Lease, []Rejection) {
	claims = slices.SortedFunc(slices.Values(claims), func(a, b Claim) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), strings.Compare(a.Node, b.Node))
	})
	holders, rejected := resolveSubnets(network, claims)
	var leases []Lease
	for _, c := range claims {
		subnet, ok := holders[c.Node]
		if !ok || !c.Announced {
			continue
		}
		if lease, err := parseLease(network, subnet, c); err != nil {
			rejected = append(rejected, Rejection{c.Node, err.Error(), reannounceRemedy(c.Node)})
		} else {
			leases = append(leases, lease)
		}
	}
	leases, copies := resolveMACs(leases, incumbents)
	rejected = append(rejected, copies...)
	slices.SortFunc(leases, func(a, b Lease) int { return strings.Compare(a.Node, b.Node) })
	slices.SortFunc(rejected, func(a, b Rejection) int { return strings.Compare(a.Node, b.Node) })
	return leases, rejected
}

// resolveSubnets returns the range of each node that may keep it. claims are sorted by age, oldest first.
//
// Of two overlapping ranges, the one whose size more nodes have wins, since the controller manager assigns only one size. Next, the older Node
// wins. Annotations play no part, so a node holds its range before its flannel has started.
func resolveSubnets(network netip.Prefix, claims []Claim) (map[string]netip.Prefix, []Rejection) {
	var candidates []Lease
	var rejected []Rejection
	sizes := map[int]int{}
	for _, c := range claims {
		if subnet, ok := c.Subnet(network); ok {
			candidates = append(candidates, Lease{Node: c.Node, Subnet: subnet})
			sizes[subnet.Bits()]++
		} else if c.PodCIDRs != "" {
			reason := fmt.Sprintf("its podCIDR %.70q is not inside the pod range %s", c.PodCIDRs, network)
			rejected = append(rejected, Rejection{c.Node, reason, outsideRemedy(c.Node)})
		}
	}
	slices.SortStableFunc(candidates, func(a, b Lease) int { return sizes[b.Subnet.Bits()] - sizes[a.Subnet.Bits()] })

	holders := map[string]netip.Prefix{}
	var taken []Lease // sorted by address, and disjoint
	for _, c := range candidates {
		i, overlaps := slices.BinarySearchFunc(taken, c.Subnet, func(l Lease, subnet netip.Prefix) int {
			if l.Subnet.Overlaps(subnet) {
				return 0
			}
			return l.Subnet.Addr().Compare(subnet.Addr())
		})
		if overlaps {
			reason := fmt.Sprintf("its podCIDR %s overlaps %s of node %s", c.Subnet, taken[i].Subnet, taken[i].Node)
			rejected = append(rejected, Rejection{c.Node, reason, reregisterRemedy(c.Node)})
			continue
		}
		taken, holders[c.Node] = slices.Insert(taken, i, c), c.Subnet
	}
	return holders, rejected
}

// parseLease checks the annotations of the node that holds subnet.
func parseLease(network, subnet netip.Prefix, c Claim) (Lease, error) {
	address, err := netip.ParseAddr(c.Address)
	version, usable := 4, address.Is4() && address.As4()[0] != 0 && (address.IsGlobalUnicast() || address.IsLinkLocalUnicast())
	if network.Addr().Is6() {
		version, usable = 6, address.Unmap().Is6() && address.Zone() == "" && address.IsGlobalUnicast()
	}
	switch {
	case err != nil || !usable:
		return Lease{}, fmt.Errorf("its address %.60q is not an IPv%d address that another machine can have", c.Address, version)
	case network.Contains(address):
		return Lease{}, fmt.Errorf("its address %s is inside the pod range %s", address, network)
	case !c.OwnAddress:
		return Lease{}, fmt.Errorf("its address %s is not the Node's InternalIP", address)
	case c.Backend != VXLAN && c.Backend != HostGW:
		return Lease{}, fmt.Errorf("its backend %.60q is neither %s nor %s", c.Backend, VXLAN, HostGW)
	}
	lease := Lease{Node: c.Node, Subnet: subnet, Address: address, Backend: c.Backend}
	if c.Backend == HostGW {
		return lease, nil
	}
	if lease.MAC, err = parseBackendData(c.Data); err != nil {
		return Lease{}, err
	}
	if lease.MAC.isDerived(network) && lease.MAC != DeriveMAC(subnet) {
		return Lease{}, fmt.Errorf("its tunnel MAC %s belongs to another range than its own, %s", lease.MAC, subnet)
	}
	return lease, nil
}

// resolveMACs gives each MAC one address: the incumbent if a lease names it, or else that of the oldest Node. Only the random MACs of upstream's
// flannel can be in conflict. leases are sorted by age, oldest first.
func resolveMACs(leases []Lease, incumbents map[MAC]netip.Addr) (accepted []Lease, rejected []Rejection) {
	holders := map[MAC]Lease{}
	for _, l := range leases {
		if holder, taken := holders[l.MAC]; !taken || l.Address == incumbents[l.MAC] && l.Address != holder.Address {
			holders[l.MAC] = l
		}
	}
	for _, l := range leases {
		if holder := holders[l.MAC]; l.Backend == VXLAN && l.Address != holder.Address {
			rejected = append(rejected, Rejection{l.Node, fmt.Sprintf("node %s has the same tunnel MAC, %s", holder.Node, l.MAC), sharedMACRemedy})
		} else {
			accepted = append(accepted, l)
		}
	}
	return accepted, rejected
}
