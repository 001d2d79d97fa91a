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
		if n := len(secret); err != nil || key.Name == "" || n != 32 && (kind == "secretbox" || n != 16 && n != 24) {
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
