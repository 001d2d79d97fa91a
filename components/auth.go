package components

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki/access"
)

// authentication lets the users of the file's providers log in, and the unknown caller see health and nothing else: load balancers and probes carry no
// credentials.
func (in *Input) authentication() *apiserverv1.AuthenticationConfiguration {
	c := &apiserverv1.AuthenticationConfiguration{
		// Every version of Kubernetes that Slipway knows serves v1.
		TypeMeta:  typeMeta("apiserver.config.k8s.io/v1", "AuthenticationConfiguration"),
		Anonymous: &apiserverv1.AnonymousAuthConfig{Enabled: true},
	}
	paths := flagfile.AnonymousPaths()
	if in.Cluster.OIDCDiscovery {
		paths = append(paths, "/.well-known/openid-configuration", "/openid/v1/jwks")
	}
	for _, path := range paths {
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

// webhookFlagPrefix begins the flags of an authorization webhook. The API server refuses them beside a configuration
// file, so their values go into that file.
const webhookFlagPrefix = "authorization-webhook-"

// authorizersFile returns the file with the API server's authorizers: the operator's configuration, or else Node, RBAC
// and those whose files the operator has given. The access service puts the denials in front of them.
func (in *Input) authorizersFile() (node.Resource, error) {
	if in.Cluster.HasFile(layout.APIServer, flagfile.Authorization) {
		return secretFile(access.AuthorizersPath, in.FlagFiles.Files[layout.APIServer][flagfile.Authorization].Content), nil
	}
	c := &apiserverv1.AuthorizationConfiguration{
		TypeMeta:    typeMeta("apiserver.config.k8s.io/v1", "AuthorizationConfiguration"),
		Authorizers: []apiserverv1.AuthorizerConfiguration{{Type: "Node", Name: "node"}, {Type: "RBAC", Name: "rbac"}},
	}
	if in.Cluster.HasFile(layout.APIServer, flagfile.AuthorizationPolicy) {
		c.Authorizers = append(c.Authorizers, apiserverv1.AuthorizerConfiguration{Type: "ABAC", Name: "abac"})
	}
	if in.Cluster.HasFile(layout.APIServer, flagfile.AuthorizationWebhook) {
		webhook, err := webhookOfFlags(in.Cluster.Flags[layout.APIServer])
		if err != nil {
			return node.Resource{}, err
		}
		c.Authorizers = append(c.Authorizers, apiserverv1.AuthorizerConfiguration{Type: "Webhook", Name: "default", Webhook: webhook})
	}
	text, err := encode(c)
	return textFile(access.AuthorizersPath, 0o600, text), err
}

// webhookOfFlags returns the webhook that an API server makes of its flags, with the same defaults.
// https://github.com/kubernetes/kubernetes/blob/v1.37.3/pkg/kubeapiserver/options/authorization.go
func webhookOfFlags(flags map[string]string) (*apiserverv1.WebhookConfiguration, error) {
	authorized, err := time.ParseDuration(cmp.Or(flags[webhookFlagPrefix+"cache-authorized-ttl"], "5m"))
	unauthorized, otherErr := time.ParseDuration(cmp.Or(flags[webhookFlagPrefix+"cache-unauthorized-ttl"], "30s"))
	if err := cmp.Or(err, otherErr); err != nil {
		return nil, fmt.Errorf("the flags --%scache-* need a duration, such as 30s: %w", webhookFlagPrefix, err)
	}
	return &apiserverv1.WebhookConfiguration{
		AuthorizedTTL: metav1.Duration{Duration: authorized}, CacheAuthorizedRequests: new(authorized != 0),
		UnauthorizedTTL: metav1.Duration{Duration: unauthorized}, CacheUnauthorizedRequests: new(unauthorized != 0),
		Timeout: metav1.Duration{Duration: 30 * time.Second}, FailurePolicy: apiserverv1.FailurePolicyNoOpinion,
		SubjectAccessReviewVersion: cmp.Or(flags[webhookFlagPrefix+"version"], "v1beta1"),
		ConnectionInfo: apiserverv1.WebhookConnectionInfo{
			Type:           apiserverv1.AuthorizationWebhookConnectionInfoTypeKubeConfigFile,
			KubeConfigFile: new(flagfile.Path(layout.APIServer, flagfile.AuthorizationWebhook)),
		},
	}, nil
}

// withoutWebhookFlags returns the API server's command without the flags that [webhookOfFlags] has taken.
func withoutWebhookFlags(command []string) []string {
	return slices.DeleteFunc(command, func(arg string) bool { return strings.HasPrefix(arg, "--"+webhookFlagPrefix) })
}

// accessService returns a control plane's access list, and the service that writes the API server's client CAs and
// authorization from it. They must follow the CAs and the authorizers, and precede the API server's manifest. The list
// is no input of that pod: the API server reads both files again when they change.
func (in *Input) accessService(n config.Node) ([]node.Resource, error) {
	values := map[string]any{"Program": in.agentCommand(n), "Endpoint": in.Cluster.EndpointText()}
	unit, err := service(layout.AccessService, values, []node.ResourceID{
		node.KindFile.ID(layout.Units + "/" + layout.AccessService), in.caFile().ID(),
		node.KindFile.ID(access.AuthorizersPath),
	})
	return append([]node.Resource{textFile(access.ListPath, 0o600, in.Certs.AccessFile())}, unit...), err
}
