package flagfile

import (
	"fmt"
	"slices"
	"strings"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
)

// Merge returns the rules that the API servers run with for the operator's rules r. own are Slipway's rules, whose key
// encrypts Secrets unless r does. Every key of r, own and earlier can read every resource. KMS providers of earlier are
// not kept: see [Rules.DroppedKMS].
func (r Rules) Merge(own Rules, earlier []Rules) (Rules, error) {
	merged := slices.Clone(r)
	ownKey := own.providers(secrets)[0]
	switch i := merged.find(secrets); {
	case i < 0:
		merged = slices.Insert(merged, 0,
			apiserverv1.ResourceConfiguration{Resources: []string{secrets}, Providers: []provider{ownKey}})
	case merged[i].Providers[0].Identity != nil:
		merged[i].Providers = withWriter(merged[i].Providers, ownKey)
	}
	keys := localKeys(append([]Rules{r, own}, earlier...))
	for i := 1; i < len(keys); i++ {
		// aescbc is not authenticated, so the wrong key may return garbage and no error.
		if a, b := keys[i-1].AESCBC, keys[i].AESCBC; a != nil && b != nil && a.Keys[0].Name == b.Keys[0].Name {
			return nil, fmt.Errorf("the aescbc key %q has had another secret in this cluster. Give the new secret a new name", a.Keys[0].Name)
		}
	}
	return merged.withReaders(keys), nil
}

// localKeys returns the providers that hold a key themselves, sorted and without duplicates.
func localKeys(all []Rules) (keys []provider) {
	for _, rule := range slices.Concat(all...) {
		for _, p := range rule.Providers {
			if p.KMS == nil && p.Identity == nil && !contains(keys, p) {
				keys = append(keys, p)
			}
		}
	}
	slices.SortFunc(keys, func(a, b provider) int { return strings.Compare(providerID(a), providerID(b)) })
	return keys
}

// withReaders returns a copy of r that reads all resources with keys, and in plaintext. What writes stays the same.
func (r Rules) withReaders(keys []provider) Rules {
	out := slices.Clone(r)
	if out.find(allResources) < 0 {
		out = append(out, apiserverv1.ResourceConfiguration{Resources: []string{allResources},
			Providers: []provider{identity()}})
	}
	for i := range out {
		for _, p := range append(slices.Clone(keys), identity()) {
			if !contains(out[i].Providers, p) {
				out[i].Providers = append(slices.Clone(out[i].Providers), p)
			}
		}
	}
	return out
}

// withWriter returns a copy of providers in which writer comes first.
func withWriter(providers []provider, writer provider) []provider {
	others := slices.DeleteFunc(slices.Clone(providers),
		func(p provider) bool { return providerID(p) == providerID(writer) })
	return append([]provider{writer}, others...)
}

// Next returns the rules that API servers can change to, one by one, on their way from the rules in running to r. No
// server then writes what another cannot read, or in plaintext what was encrypted before. final reports whether next is
// r. If it is not, call Next again when all servers run next. The third result is final at the latest.
func (r Rules) Next(running []Rules) (next Rules, final bool) {
	next, final = slices.Clone(r), true
	resources := resourcesOf(append([]Rules{r}, running...))
	for i, rule := range r {
		writer := slices.IndexFunc(rule.Providers, func(p provider) bool {
			for _, resource := range resources {
				for _, other := range running {
					has := other.providers(resource)
					exposes := p.Identity != nil && has[0].Identity == nil && rule.Providers[0].Identity == nil
					if r.find(resource) == i && (exposes || !contains(has, p)) {
						return false
					}
				}
			}
			return true
		})
		if writer < 0 { // the servers first learn to read every key
			longest := slices.MaxFunc(running, func(a, b Rules) int { return len(a) - len(b) })
			return longest.withReaders(localKeys([]Rules{r})), false
		}
		next[i].Providers, final = withWriter(rule.Providers, rule.Providers[writer]), final && writer == 0
	}
	return next, final
}

// DroppedKMS returns the names of the KMS providers that read a resource in earlier, and not in r. The value tells
// whether the provider also writes that resource in earlier.
func (r Rules) DroppedKMS(earlier []Rules) map[string]bool {
	dropped := map[string]bool{}
	for _, resource := range resourcesOf(append([]Rules{r}, earlier...)) {
		for _, other := range earlier {
			for i, p := range other.providers(resource) {
				if p.KMS != nil && !contains(r.providers(resource), p) {
					dropped[p.KMS.Name] = dropped[p.KMS.Name] || i == 0
				}
			}
		}
	}
	return dropped
}
