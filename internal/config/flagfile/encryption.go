package flagfile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"sigs.k8s.io/yaml"
)

// The semantics in this file are those of
// https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/server/options/encryptionconfig/config.go.

// Rules are the entries of an EncryptionConfiguration, with one key in each provider. The first provider of a rule
// writes, and all of them read. A resource without a rule is not encrypted.
type Rules []apiserverv1.ResourceConfiguration

type provider = apiserverv1.ProviderConfiguration

const (
	secrets      = "secrets"
	allResources = "*.*"
)

func identity() provider { return provider{Identity: &apiserverv1.IdentityConfiguration{}} }

// keysOf returns the type of p, and its keys unless it is kms or identity. kind is "" unless p has exactly one type.
func keysOf(p provider) (kind string, keys []apiserverv1.Key) {
	types := 0
	if p.AESCBC != nil {
		kind, keys, types = "aescbc", p.AESCBC.Keys, types+1
	}
	if p.AESGCM != nil {
		kind, keys, types = "aesgcm", p.AESGCM.Keys, types+1
	}
	if p.Secretbox != nil {
		kind, keys, types = "secretbox", p.Secretbox.Keys, types+1
	}
	if p.KMS != nil {
		kind, types = "kms", types+1
	}
	if p.Identity != nil {
		kind, types = "identity", types+1
	}
	if types != 1 {
		return "", nil
	}
	return kind, keys
}

// providerID is equal for providers that read each other's data. It contains the key.
func providerID(p provider) string {
	if p.KMS != nil {
		return "kms " + p.KMS.Name
	}
	kind, keys := keysOf(p)
	for _, key := range keys {
		kind += " " + key.Name + " " + key.Secret
	}
	return kind
}

func contains(providers []provider, p provider) bool {
	return slices.ContainsFunc(providers, func(o provider) bool { return providerID(o) == providerID(p) })
}

// ParseRules parses and checks an EncryptionConfiguration.
func ParseRules(content []byte) (rules Rules, err error) {
	var c apiserverv1.EncryptionConfiguration
	if err := DecodeStrict(content, &c); err != nil {
		return nil, err
	}
	for i, rule := range c.Resources {
		if len(rule.Resources) == 0 || len(rule.Providers) == 0 {
			return nil, fmt.Errorf("resources[%d] needs resources and providers", i)
		}
		for _, resource := range rule.Resources {
			if resource == "*" || resource != strings.ToLower(resource) || rules.find(resource) >= 0 {
				return nil, fmt.Errorf("resources[%d] names a resource that is not in lower case, or that an earlier entry covers", i)
			}
		}
		var providers []provider
		for j, p := range rule.Providers {
			single, err := splitKeys(p)
			if err != nil {
				return nil, fmt.Errorf("resources[%d].providers[%d] %w", i, j, err)
			}
			providers = append(providers, single...)
		}
		rules = append(rules, apiserverv1.ResourceConfiguration{Resources: rule.Resources, Providers: providers})
	}
	return rules, nil
}

func checkEncryption(content []byte) error {
	_, err := ParseRules(content)
	return err
}

// splitKeys checks p, and returns a provider for each of its keys.
func splitKeys(p provider) (out []provider, err error) {
	kind, keys := keysOf(p)
	switch {
	case kind == "":
		return nil, errors.New("needs exactly one of aescbc, aesgcm, secretbox, kms and identity: {}")
	case kind == "kms" && (p.KMS.APIVersion != "v2" || p.KMS.Name == "" ||
		!strings.HasPrefix(p.KMS.Endpoint, "unix://")):
		return nil, errors.New("needs apiVersion: v2, a name, and an endpoint that begins with unix://")
	case kind == "kms" || kind == "identity":
		return []provider{p}, nil
	case len(keys) == 0:
		return nil, errors.New("has no keys")
	}
	for _, key := range keys {
		secret, err := base64.StdEncoding.DecodeString(key.Secret)
		isShortAES := kind != "secretbox" && (len(secret) == 16 || len(secret) == 24)
		if err != nil || key.Name == "" || len(secret) != 32 && !isShortAES {
			return nil, errors.New("needs a name and a secret for each key. Make one with: head -c 32 /dev/urandom | base64")
		}
		one := []apiserverv1.Key{key}
		out = append(out, map[string]provider{
			"aescbc":    {AESCBC: &apiserverv1.AESConfiguration{Keys: one}},
			"aesgcm":    {AESGCM: &apiserverv1.AESConfiguration{Keys: one}},
			"secretbox": {Secretbox: &apiserverv1.SecretboxConfiguration{Keys: one}},
		}[kind])
	}
	return out, nil
}

// Encode returns the rules as an EncryptionConfiguration in YAML.
func (r Rules) Encode() ([]byte, error) {
	c := apiserverv1.EncryptionConfiguration{Resources: r}
	c.APIVersion, c.Kind = "apiserver.config.k8s.io/v1", "EncryptionConfiguration"
	return yaml.Marshal(c)
}

// find returns the index of the rule for a resource, or -1. A wildcard stands for the resources without a nearer rule.
func (r Rules) find(resource string) int {
	_, group, _ := strings.Cut(resource, ".")
	for _, name := range []string{resource, "*." + group, allResources} {
		if i := slices.IndexFunc(r, func(rule apiserverv1.ResourceConfiguration) bool { return slices.Contains(rule.Resources, name) }); i >= 0 {
			return i
		}
	}
	return -1
}

// providers returns the providers of a resource. There is at least one.
func (r Rules) providers(resource string) []provider {
	if i := r.find(resource); i >= 0 {
		return r[i].Providers
	}
	return []provider{identity()}
}

// resourcesOf returns all resources and wildcards that the configurations tell apart.
func resourcesOf(all []Rules) []string {
	names := []string{secrets, allResources}
	for _, rule := range slices.Concat(all...) {
		names = append(names, rule.Resources...)
	}
	return names
}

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
