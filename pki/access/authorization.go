package access

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"k8s.io/apiserver/pkg/authentication/user"
	"sigs.k8s.io/yaml"
)

// Reason is what the API servers tell the holder of a denied certificate.
const Reason = "this certificate was revoked"

// CertificateID begins the credential ID of a request with a client certificate. Denials apply only to those, and not
// to tokens or to impersonation.
// https://github.com/kubernetes/apiserver/blob/v0.37.3/pkg/authentication/request/x509/x509.go
const CertificateID = "X509SHA256="

// namesPerAuthorizer keeps an expression below CEL's limit of 100,000 characters.
const namesPerAuthorizer = 128

// Authorization returns the content of [AuthorizationPath]: the AuthorizationConfiguration in authorizers, behind
// webhooks that deny what l has revoked. The API server itself decides which requests go to those webhooks. So other
// requests never depend on the webhook's server, and denied ones fail without it, too.
func (l List) Authorization(authorizers []byte) ([]byte, error) {
	var c apiserverv1.AuthorizationConfiguration
	if err := yaml.UnmarshalStrict(authorizers, &c); err != nil || len(c.Authorizers) == 0 {
		return nil, fmt.Errorf("%s is damaged: expected an AuthorizationConfiguration", AuthorizersPath)
	}
	var denying []apiserverv1.AuthorizerConfiguration
	for i, condition := range l.conditions() {
		denying = append(denying, denyingAuthorizer(fmt.Sprintf("revoked-%d.slipway.dev", i+1), condition))
	}
	c.APIVersion, c.Authorizers = "apiserver.config.k8s.io/v1", append(denying, c.Authorizers...)
	return yaml.Marshal(c)
}

// conditions returns CEL expressions over a SubjectAccessReview. A request is denied if any of them is true.
func (l List) conditions() (conditions []string) {
	if l.Admin.Serial > 0 {
		conditions = append(conditions,
			fmt.Sprintf("request.user.startsWith(%q) && request.user != %q", FirstAdmin, l.Admin.Name))
	}
	for users := range slices.Chunk(l.deniedUsers(), namesPerAuthorizer) {
		condition := "request.user in " + celList(users)
		var exempt []string
		for _, g := range l.Accepted() {
			if slices.Contains(users, g.User) {
				exempt = append(exempt, g.Group())
			}
		}
		if len(exempt) > 0 {
			condition += " && !request.groups.exists(group, group in " + celList(exempt) + ")"
		}
		conditions = append(conditions, condition)
	}
	return conditions
}

// celList returns a list literal. Go and CEL quote printable characters in the same way.
func celList(items []string) string {
	quoted := make([]string, len(items))
	for i, item := range items {
		quoted[i] = strconv.Quote(item)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

func denyingAuthorizer(name, condition string) apiserverv1.AuthorizerConfiguration {
	hasCertificate := fmt.Sprintf("%[1]q in request.extra && request.extra[%[1]q].exists(id, id.startsWith(%q))",
		user.CredentialIDKey, CertificateID)
	brief := metav1.Duration{Duration: 3 * time.Second}
	return apiserverv1.AuthorizerConfiguration{Type: string(apiserverv1.TypeWebhook), Name: name,
		Webhook: &apiserverv1.WebhookConfiguration{
			Timeout: brief, AuthorizedTTL: brief, UnauthorizedTTL: brief, FailurePolicy: apiserverv1.FailurePolicyDeny,
			SubjectAccessReviewVersion: "v1", MatchConditionSubjectAccessReviewVersion: "v1",
			ConnectionInfo: apiserverv1.WebhookConnectionInfo{
				Type: apiserverv1.AuthorizationWebhookConnectionInfoTypeKubeConfigFile, KubeConfigFile: new(WebhookPath),
			},
			MatchConditions: []apiserverv1.WebhookMatchCondition{{Expression: condition + " && " + hasCertificate}},
		}}
}
