package kubeadm

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/config"
)

// loginFlags are an API server's --oidc-* flags, without that prefix. One may be there several times.
type loginFlags map[string][]string

func (f loginFlags) last(name string) string {
	if all := f[name]; len(all) > 0 {
		return all[len(all)-1]
	}
	return ""
}

// provider converts the flags to an oidc block that gives users the same names and groups. Its CA is a path on the
// control planes.
// https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/kubeapiserver/options/authentication.go
func (f loginFlags) provider() config.OIDC {
	p := config.OIDC{
		Name: "oidc", Issuer: f.last("issuer-url"), ClientIDs: []string{f.last("client-id")}, CA: f.last("ca-file"),
		UsernameClaim: cmp.Or(f.last("username-claim"), "sub"), UsernamePrefix: f.last("username-prefix"),
		GroupsClaim: f.last("groups-claim"), GroupsPrefix: f.last("groups-prefix"),
	}
	switch {
	case p.UsernamePrefix == "-":
		p.UsernamePrefix = ""
	case p.UsernamePrefix == "" && p.UsernameClaim != "email":
		p.UsernamePrefix = p.Issuer + "#"
	}
	for _, pair := range f["required-claim"] {
		if p.RequiredClaims == nil {
			p.RequiredClaims = map[string]string{}
		}
		name, value, _ := strings.Cut(pair, "=")
		p.RequiredClaims[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return p
}

// login takes over how people log in to the API server p, which must be as on the others.
func (r *reading) login(p program) {
	var providers []config.OIDC
	if p.login.last("issuer-url") != "" {
		providers = append(providers, p.login.provider())
	}
	for _, option := range slices.Sorted(maps.Keys(p.login)) {
		if !convertedOption.MatchString(option) {
			r.lose(p.node.Name, p.name+".oidc-"+option, "the oidc block cannot say it", "it is %s",
				showFlag(option, p.login.last(option)))
		}
	}
	if file := p.login.last("ca-file"); file != "" && providers != nil {
		providers[0].CA = ""
		if p.machine != nil {
			providers[0].CA = string(p.machine.Files[file].Content)
		}
		if providers[0].CA == "" || !r.isValid(func(c *config.Cluster) { c.OIDC = providers }) {
			providers[0].CA = ""
			r.tell("the login provider is checked against %s on the control planes: name a copy as ca in the oidc block", file)
		}
	}
	if r.asked && logins(r.cluster.OIDC) != logins(providers) {
		r.refuse("set the same --oidc-* flags on all control planes",
			"people log in to the API server of %s otherwise than to another", p.node.Name)
	}
	r.cluster.OIDC, r.asked = providers, true
	if will := r.file().OIDC; providers != nil && !slices.ContainsFunc(will, func(o config.OIDC) bool {
		return logins([]config.OIDC{o}) == logins(providers) && (o.CA != "" || p.login.last("ca-file") == "")
	}) {
		r.lose("", p.name+".oidc", "write the oidc block as slipway export does, with the provider's CA if it has its own",
			"people log in by %s, and would have other names and rights, or none", providers[0].Issuer)
	}
}

// convertedOption matches the --oidc-* flags that [loginFlags.provider] converts.
var convertedOption = regexp.MustCompile(`^(issuer-url|client-id|ca-file|(username|groups)-(claim|prefix)|required-claim)$`)

// logins returns the names and groups that users get from the providers, for comparison.
func logins(providers []config.OIDC) string {
	providers = slices.Clone(providers)
	for i := range providers {
		providers[i].Name, providers[i].CA = "oidc", ""
	}
	return string(config.Write(&config.Cluster{OIDC: providers}))
}
