package components

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki/access"
)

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
	unit, err := service(layout.AccessService, map[string]any{"Program": in.agentCommand(n)}, []node.ResourceID{
		node.KindFile.ID(layout.Units + "/" + layout.AccessService), in.caFile().ID(),
		node.KindFile.ID(access.AuthorizersPath),
	})
	return append([]node.Resource{textFile(access.ListPath, 0o600, in.Certs.AccessFile())}, unit...), err
}
