package policy

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
)

// resolver holds what the compilers of all namespaces share: the cluster's pods, and the sets that were made of them.
type resolver struct {
	namespaces []*corev1.Namespace
	all        []endpoint            // without pods that the API does not have
	endpoints  map[string][]endpoint // the same, by namespace
	groups     map[string]resolved[netip.Addr]
	named      map[string]resolved[netip.AddrPort]
}

func newResolver(namespaces []*corev1.Namespace, all []endpoint) *resolver {
	r := &resolver{
		namespaces: namespaces, endpoints: map[string][]endpoint{},
		groups: map[string]resolved[netip.Addr]{}, named: map[string]resolved[netip.AddrPort]{},
	}
	for _, e := range all {
		if e.pod != nil {
			r.all, r.endpoints[e.namespace] = append(r.all, e), append(r.endpoints[e.namespace], e)
		}
	}
	return r
}

// resolved is the set for a selector or a named port.
type resolved[T comparable] struct {
	members sets.Set[T]
	size    int // what each namespace pays for; two pods with one address count twice
}

// resolve pays for the set with that key and returns it. It calls find, which takes that many steps, unless the set is in cache.
// A namespace pays the same for a set that another one has made, so its rules do not depend on the other's policies.
func resolve[T comparable](c *compiler, cache map[string]resolved[T], key string, findSteps int, find func() []T) (sets.Set[T], error) {
	set, cached := cache[key]
	if c.paid.Has(key) {
		return set.members, nil
	}
	if err := c.budget.spend(cost{steps: findSteps}); err != nil {
		return nil, err
	}
	var found []T
	if !cached {
		found = find()
		set.size = len(found)
	}
	if err := c.budget.spend(cost{nftElements: set.size}); err != nil {
		return nil, err
	}
	if cached {
		c.budget.reused.add(cost{steps: findSteps, nftElements: set.size})
	} else {
		set.members = sets.New(found...)
		cache[key] = set
	}
	c.paid.Insert(key)
	return set.members, nil
}
