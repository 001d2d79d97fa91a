package components

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
)

// authentication lets the users of the file's providers log in, and the unknown caller see health and nothing else: load balancers and probes carry no
// credentials.
func (in *Input) authentication() *apiserverv1.AuthenticationConfiguration {
	c := &apiserverv1.AuthenticationConfiguration{
		// Every version of Kubernetes that Slipway knows serves v1.
		TypeMeta:  typeMeta("apiserver.config.k8s.io/v1", "AuthenticationConfiguration"),
		Anonymous: &apiserverv1.AnonymousAuthConfig{Enabled: true},
	}
	for _, path := range flagfile.AnonymousPaths() {
		c.Anonymous.Conditions = append(c.Anonymous.Conditions, apiserverv1.AnonymousAuthCondition{Path: path})
	}
	for _, p := range in.Cluster.OIDC {
		c.JWT = append(c.JWT, loginOf(p))
	}
	return c
}

// loginOf lets p's users log in.
func loginOf(p config.OIDC) apiserverv1.JWTAuthenticator {
	a := apiserverv1.JWTAuthenticator{
		Issuer: apiserverv1.Issuer{
			URL: p.Issuer, Audiences: p.ClientIDs, AudienceMatchPolicy: apiserverv1.AudienceMatchPolicyMatchAny, CertificateAuthority: p.CA,
		},
		ClaimMappings:       apiserverv1.ClaimMappings{Username: prefixed(p.UsernameClaim, p.UsernamePrefix)},
		UserValidationRules: notReserved(),
	}
	if p.GroupsClaim != "" {
		a.ClaimMappings.Groups = prefixed(p.GroupsClaim, p.GroupsPrefix)
	}
	for _, claim := range slices.Sorted(maps.Keys(p.RequiredClaims)) {
		a.ClaimValidationRules = append(a.ClaimValidationRules, apiserverv1.ClaimValidationRule{Claim: claim, RequiredValue: p.RequiredClaims[claim]})
	}
	return a
}

func prefixed(claim, prefix string) apiserverv1.PrefixedClaimOrExpression {
	return apiserverv1.PrefixedClaimOrExpression{Claim: claim, Prefix: ptr.To(prefix)}
}

// notReserved refuses who would be one of the cluster's own. The file's prefixes alone do not tell: what follows them is the provider's word, and "sys" and
// "tem:masters" are one group.
func notReserved() []apiserverv1.UserValidationRule {
	var own []string
	for _, name := range config.ReservedUserPrefixes() {
		own = append(own, fmt.Sprintf("%q", name))
	}
	list := "[" + strings.Join(own, ", ") + "]"
	return []apiserverv1.UserValidationRule{
		{Expression: "!" + list + ".exists(own, user.username.startsWith(own))", Message: "the name is one of the cluster's own"},
		{Expression: "!user.groups.exists(group, " + list + ".exists(own, group.startsWith(own)))", Message: "a group is one of the cluster's own"},
	}
}
