package kubeadm

import (
	"cmp"
	"reflect"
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

// login takes over how people log in to the API server of that node, which must be as on the others.
func (r *reading) login(node string, f loginFlags) {
	var providers []config.OIDC
	if f.last("issuer-url") != "" {
		providers = append(providers, f.provider())
	}
	if r.asked && !reflect.DeepEqual(r.cluster.OIDC, providers) {
		r.refuse("set the same --oidc-* flags on all control planes", "people log in to the API server of %s otherwise than to another", node)
	}
	r.cluster.OIDC, r.asked = providers, true
	if file := f.last("ca-file"); file != "" {
		r.tell("the certificate of the provider by which people log in is checked against %s on the control planes: copy it to where this file is, and name it there as ca in the oidc block", file)
	}
}
