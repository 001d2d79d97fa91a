package policy

import (
	"net/netip"
	"slices"

	"go4.org/netipx"
	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/sets"
)

// direction is that of a connection, as the selected pod sees it.
type direction string

const (
	ingress direction = "ingress"
	egress  direction = "egress"
)

// rules are the policies as they apply to this node's pods, with addresses in the place of selectors.
type rules struct {
	local []netip.Addr // of all pods of this node
	// isolated has the pods that a policy selects. Such a pod has only the connections that one of its policies allows.
	isolated map[direction]map[netip.Addr][]*policy
	warnings map[string]string // by namespace, if a part of its policies is left out
}

// policy is one direction of a NetworkPolicy.
type policy struct {
	name        string // namespace/name
	allowances  []allowance
	comparisons int // at most, to judge one connection
}

// allowance is one entry of a policy. It allows a connection if one of its peers and one of its ports match.
type allowance struct {
	anyPeer bool
	groups  []group
	blocks  netipx.IPSet // Contains is a binary search

	anyPort bool // and any protocol
	ranges  []portRange
	named   []namedPort
}

// group is the pods that a peer's selectors choose.
type group struct {
	key       string // the same for the same selectors
	addresses sets.Set[netip.Addr]
}

type portRange struct {
	protocol    uint8
	first, last uint16
}

// namedPort is where pods have a port of one name. Each pod may give it another number.
type namedPort struct {
	key      string
	protocol uint8
	targets  sets.Set[netip.AddrPort]
}

// connection goes to a pod's own address, not to that of its Service.
type connection struct {
	protocol uint8
	from     netip.Addr
	to       netip.AddrPort
	fromNode bool // this machine has opened it, as the kubelet does for probes
}

// allow judges a connection as the chains of filterTable do. A test holds the two together.
func (r rules) allow(c connection) bool {
	if c.protocol == unix.IPPROTO_UDP && c.to.Port() == tunnelPort && slices.Contains(r.local, c.from) {
		return false
	}
	passes := func(d direction, pod, peer netip.Addr) bool {
		policies, isolated := r.isolated[d][pod]
		return !isolated || slices.ContainsFunc(policies, func(p *policy) bool {
			return slices.ContainsFunc(p.allowances, func(a allowance) bool { return a.hasPeer(peer) && a.hasPort(c) })
		})
	}
	return c.fromNode || c.from == c.to.Addr() || passes(egress, c.from, c.to.Addr()) && passes(ingress, c.to.Addr(), c.from)
}

// maxFastComparisons is the most that one direction of a pod may cost the fast closer for each connection. docs/manual/policies.md names it.
const maxFastComparisons = 1000

// withoutLargePods returns r without the directions of pods that take more than maxFastComparisons. The result allows all that r does.
// complete reports whether nothing was left out.
func (r rules) withoutLargePods() (small rules, complete bool) {
	small, complete = rules{local: r.local, isolated: map[direction]map[netip.Addr][]*policy{ingress: {}, egress: {}}}, true
	for d, pods := range r.isolated {
		for pod, policies := range pods {
			comparisons := 0
			for _, p := range policies {
				comparisons += p.comparisons
			}
			if comparisons <= maxFastComparisons {
				small.isolated[d][pod] = policies
			} else {
				complete = false
			}
		}
	}
	return small, complete
}

func (a allowance) hasPeer(peer netip.Addr) bool {
	return a.anyPeer ||
		slices.ContainsFunc(a.groups, func(g group) bool { return g.addresses.Has(peer) }) ||
		a.blocks.Contains(peer)
}

func (a allowance) hasPort(c connection) bool {
	port := c.to.Port()
	if c.protocol == unix.IPPROTO_SCTP { // netlink does not read its ports, and an allowed connection must stay
		return a.anyPort || len(a.named) > 0 || slices.ContainsFunc(a.ranges, func(r portRange) bool { return r.protocol == c.protocol })
	}
	return a.anyPort ||
		slices.ContainsFunc(a.ranges, func(r portRange) bool { return r.protocol == c.protocol && r.first <= port && port <= r.last }) ||
		slices.ContainsFunc(a.named, func(n namedPort) bool { return n.protocol == c.protocol && n.targets.Has(c.to) })
}
