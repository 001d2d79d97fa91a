package policy

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/knftables"
)

// podChain drops what none of a pod's policies accepts.
func podChain(t *table, d direction, address netip.Addr, policies []*policy) string {
	name := fmt.Sprintf("%s-%s", d, strings.ReplaceAll(address.String(), ":", "_"))
	_, peer := d.fields()
	t.add(name, knftables.Concat(familyOf(address).match, peer, address.String(), "accept")) // itself, through its Service
	for _, p := range policies {
		t.add(name, "jump "+policyChain(t, d, p))
	}
	t.add(name, "counter drop")
	return name
}

// policyChain is shared by all pods that the policy selects.
func policyChain(t *table, d direction, p *policy) string {
	name := fmt.Sprintf("%s-%.100s-%s", d, p.name, digest(p.name)) // nftables accepts every letter that the API does
	if _, done := t.chains[name]; !done {
		t.add(name)
		for i, a := range p.allowances {
			t.add(name, "jump "+peersChain(t, fmt.Sprint(name, "-", i), d, a))
		}
	}
	return name
}

// peersChain leaves for the chain of ports at the first peer that matches. So the numbers of both add up, and do not multiply.
func peersChain(t *table, name string, d direction, a allowance) string {
	t.add(name)
	_, peer := d.fields()
	verdict := "accept"
	if !a.anyPort {
		verdict = "goto " + portsChain(t, name+"-ports", a)
	}
	if a.anyPeer {
		t.add(name, verdict)
	}
	for _, g := range a.groups {
		set := peerSet(t, g.key, "", g.addresses, func(a netip.Addr) (family, string) { return familyOf(a), a.String() })
		for _, f := range families() {
			t.add(name, knftables.Concat(f.match, peer, "@", f.set(set), verdict))
		}
	}
	for _, b := range a.blocks.Ranges() {
		addresses := b.From().String()
		if b.To() != b.From() {
			addresses = b.String()
		}
		t.add(name, knftables.Concat(familyOf(b.From()).match, peer, addresses, verdict))
	}
	return name
}

func portsChain(t *table, name string, a allowance) string {
	t.add(name)
	for _, r := range a.ranges {
		ports := fmt.Sprint(r.first)
		if r.last > r.first {
			ports += fmt.Sprint("-", r.last)
		}
		t.add(name, fmt.Sprintf("meta l4proto %d th dport %s accept", r.protocol, ports))
	}
	for _, n := range a.named {
		set := peerSet(t, n.key, " . inet_service", n.targets, func(a netip.AddrPort) (family, string) {
			return familyOf(a.Addr()), fmt.Sprintf("%s . %d", a.Addr(), a.Port())
		})
		for _, f := range families() {
			t.add(name, fmt.Sprintf("meta l4proto %d %s daddr . th dport @%s accept", n.protocol, f.match, f.set(set)))
		}
	}
	return name
}

// peerSet makes a set for each family, unless another policy has made them for the same key.
func peerSet[T comparable](t *table, key, moreTypes string, members sets.Set[T], element func(T) (family, string)) string {
	name := peerPrefix + digest(key)
	if _, done := t.sets[families()[0].set(name)]; done {
		return name
	}
	for _, f := range families() {
		t.declare(f.set(name), f.addressType+moreTypes)
	}
	for m := range members {
		f, text := element(m)
		t.insert(f.set(name), text, "")
	}
	return name
}

// digest is long enough that nobody finds a selector with the same one as another user's.
func digest(text string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(text))) }
