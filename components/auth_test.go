package components

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gopkg.in/go-jose/go-jose.v2"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/apiserver"
	"k8s.io/apiserver/pkg/apis/apiserver/install"
	"k8s.io/apiserver/pkg/apis/apiserver/validation"
	"k8s.io/apiserver/pkg/authentication/authenticator"
	"k8s.io/apiserver/pkg/authentication/cel"
	"k8s.io/apiserver/pkg/authentication/user"
	"k8s.io/apiserver/plugin/pkg/authenticator/token/oidc"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

const issuer = "https://id.example.com"

// provider signs tokens as a provider of identities does.
type provider struct {
	key     *ecdsa.PrivateKey
	servers []authenticator.Token // as an API server makes them of Slipway's file
}

// VerifySignature is how an API server asks for the provider's keys.
func (p *provider) VerifySignature(_ context.Context, token string) ([]byte, error) {
	signed, err := jose.ParseSigned(token)
	if err != nil {
		return nil, err
	}
	return signed.Verify(p.key.Public())
}

// logsIn is a provider whose users log in to a cluster with these blocks in its file. API servers' own code reads what Slipway writes for them.
func logsIn(t *testing.T, blocks string) *provider {
	t.Helper()
	text, err := os.ReadFile("testdata/vip/cluster.hcl")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "cluster.hcl")
	if err := os.WriteFile(file, append(text, blocks...), 0o600); err != nil {
		t.Fatal(err)
	}
	in := load(t, "vip")
	if in.Cluster, err = config.Read(file, fixedVersion()); err != nil {
		t.Fatal(err)
	}
	scheme := runtime.NewScheme()
	install.Install(scheme)
	written, err := runtime.Decode(serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDecoder(), in.file(t, "cp-1", authenticationPath))
	if err != nil {
		t.Fatal(err)
	}
	c := written.(*apiserver.AuthenticationConfiguration)
	own := []string{in.Cluster.ServiceAccountIssuer()}
	if errs := validation.ValidateAuthenticationConfiguration(cel.NewDefaultCompiler(), c, own); len(errs) > 0 {
		t.Fatal(errs)
	}
	p := &provider{}
	if p.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		t.Fatal(err)
	}
	for _, jwt := range c.JWT {
		server, err := oidc.New(t.Context(), oidc.Options{JWTAuthenticator: jwt, KeySet: p, SupportedSigningAlgs: oidc.AllValidSigningAlgorithms(), DisallowedIssuers: own})
		if err != nil {
			t.Fatal(err)
		}
		p.servers = append(p.servers, server)
	}
	return p
}

// login is who an API server takes the bearer of a token with these claims for; nil if it refuses him.
func (p *provider) login(t *testing.T, claims map[string]any) user.Info {
	t.Helper()
	all := map[string]any{"iss": issuer, "aud": "kubernetes", "exp": time.Now().Add(time.Hour).Unix()}
	for name, value := range claims {
		all[name] = value
	}
	payload, err := json.Marshal(all)
	if err != nil {
		t.Fatal(err)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: p.key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		t.Fatal(err)
	}
	token, err := signed.CompactSerialize()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range p.servers {
		if answer, ok, err := s.AuthenticateToken(t.Context(), token); ok && err == nil {
			return answer.User
		}
	}
	return nil
}

func TestLogin(t *testing.T) {
	p := logsIn(t, `
oidc "corp" {
  issuer          = "https://id.example.com"
  client_ids      = ["kubernetes", "dashboard"]
  username_claim  = "email"
  groups_claim    = "groups"
  required_claims = { hd = "example.com" }
}
oidc "build" {
  issuer     = "https://build.example.com"
  client_ids = ["cluster"]
}
`)
	anna := map[string]any{"email": "anna@example.com", "groups": []string{"developers"}, "hd": "example.com"}
	with := func(name string, value any) map[string]any {
		claims := map[string]any{name: value}
		for k, v := range anna {
			if k != name {
				claims[k] = v
			}
		}
		return claims
	}
	if got := p.login(t, anna); got == nil || got.GetName() != "corp:anna@example.com" || !slices.Equal(got.GetGroups(), []string{"corp:developers"}) {
		t.Errorf("anna is %+v", got)
	}
	if got := p.login(t, with("aud", "dashboard")); got == nil {
		t.Error("a token for the second client is refused")
	}
	if got := p.login(t, map[string]any{"iss": "https://build.example.com", "aud": "cluster", "sub": "job-7"}); got == nil || got.GetName() != "build:job-7" || len(got.GetGroups()) > 0 {
		t.Errorf("the second provider's user is %+v", got)
	}
	for what, claims := range map[string]map[string]any{
		"another client":       with("aud", "wiki"),
		"expired":              with("exp", time.Now().Add(-time.Minute).Unix()),
		"another issuer":       with("iss", "https://other.example.com"),
		"unverified email":     with("email_verified", false),
		"another domain":       with("hd", "example.org"),
		"the other's client":   with("aud", "cluster"),
		"the cluster's issuer": with("iss", "https://kubernetes.default.svc.cluster.local"),
	} {
		if got := p.login(t, claims); got != nil {
			t.Errorf("%s: let in as %+v", what, got)
		}
	}
}

// TestPublicProviders: the certificate of a provider that names no authority is checked against those that the machine trusts, which the image lacks.
func TestPublicProviders(t *testing.T) {
	const roots = "/etc/ssl/certs/ca-certificates.crt"
	in := load(t, "vip")
	facts := in.Facts["cp-1"]
	facts.CABundle = roots
	in.Facts["cp-1"] = facts
	for _, test := range []struct {
		providers []config.OIDC
		want      bool
	}{{nil, false}, {[]config.OIDC{{Name: "own", CA: "PEM"}}, false}, {[]config.OIDC{{Name: "own", CA: "PEM"}, {Name: "public"}}, true}} {
		in.Cluster.OIDC = test.providers
		if got := strings.Contains(string(in.file(t, "cp-1", "/etc/kubernetes/manifests/kube-apiserver.yaml")), "mountPath: "+roots); got != test.want {
			t.Errorf("%+v: %t", test.providers, got)
		}
	}
}

// TestNoProviderMakesTheClustersOwn lets a provider say whatever it likes, with the least that a file can put before it.
func TestNoProviderMakesTheClustersOwn(t *testing.T) {
	bare := logsIn(t, `
oidc "corp" {
  issuer          = "https://id.example.com"
  client_ids      = ["kubernetes"]
  username_prefix = ""
  groups_claim    = "groups"
  groups_prefix   = ""
}
`)
	if got := bare.login(t, map[string]any{"sub": "anna", "groups": []string{"developers"}}); got == nil || got.GetName() != "anna" || !slices.Equal(got.GetGroups(), []string{"developers"}) {
		t.Fatalf("anna is %+v", got)
	}
	for _, name := range identities(t) {
		if got := bare.login(t, map[string]any{"sub": name}); got != nil {
			t.Errorf("let in as the user %s", got.GetName())
		}
		if got := bare.login(t, map[string]any{"sub": "anna", "groups": []string{"developers", name}}); got != nil {
			t.Errorf("let in with the groups %q", got.GetGroups())
		}
	}
	split := logsIn(t, `
oidc "corp" {
  issuer          = "https://id.example.com"
  client_ids      = ["kubernetes"]
  username_prefix = "sys"
  groups_claim    = "groups"
  groups_prefix   = "system"
}
`)
	if got := split.login(t, map[string]any{"sub": "tem:admin"}); got != nil {
		t.Errorf("let in as the user %s", got.GetName())
	}
	if got := split.login(t, map[string]any{"sub": "anna", "groups": ":masters"}); got != nil {
		t.Errorf("let in with the groups %q", got.GetGroups())
	}
}

// identities are the users and groups that Slipway's certificates name, and those that its objects give rights to.
func identities(t *testing.T) (names []string) {
	t.Helper()
	in := load(t, "vip")
	for _, l := range pki.Leaves() {
		if l.CA == pki.KubernetesCA && l.Usage == pki.Client {
			names = append(names, l.CN, l.O)
		}
	}
	objects, err := in.Objects()
	if err != nil {
		t.Fatal(err)
	}
	joining, err := in.JoinObjects()
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range append(objects, joining...) {
		names = append(names, subjects(t, o)...)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	slices.Sort(names)
	if names = slices.Compact(names); len(names) < 8 || !slices.Contains(names, "system:masters") || !slices.Contains(names, "kube-apiserver-kubelet-client") {
		t.Fatalf("only %q", names)
	}
	return names
}

func subjects(t *testing.T, o *unstructured.Unstructured) (names []string) {
	t.Helper()
	if !strings.HasSuffix(o.GetKind(), "RoleBinding") {
		return nil
	}
	var b rbacv1.ClusterRoleBinding // in whose form a RoleBinding's subjects are, too
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &b); err != nil {
		t.Fatal(err)
	}
	for _, s := range b.Subjects {
		if s.Kind != rbacv1.ServiceAccountKind {
			names = append(names, s.Name)
		}
	}
	return names
}

// TestOperatorsAuthorizers: they go into the file that the denials are put in front of, and never into flags.
func TestOperatorsAuthorizers(t *testing.T) {
	for flag, c := range map[string]struct{ text, want string }{
		flagfile.AuthorizationWebhook: {"clusters: [{name: a, cluster: {server: 'https://mine'}}]", "authorizedTTL: 7s"},
		flagfile.AuthorizationPolicy:  {"{}", "type: ABAC"},
		flagfile.Authorization: {"apiVersion: apiserver.config.k8s.io/v1\nkind: AuthorizationConfiguration\n" +
			"authorizers: [{type: RBAC, name: mine}, {type: Node, name: node}]", "name: mine"},
	} {
		in := load(t, "vip")
		in.Cluster.Flags = map[string]map[string]string{layout.APIServer: {"authorization-webhook-cache-authorized-ttl": "7s"}}
		in.Cluster.AddFile(layout.APIServer, flag, config.FlagFile{})
		in.FlagFiles.Add(layout.APIServer, flag, flagfile.File{Content: []byte(c.text)})
		state := in.state(t, "cp-1")
		text, err := access.List{}.Authorization(state["file "+access.AuthorizersPath].File.Content)
		if err != nil || !strings.Contains(string(text), c.want) {
			t.Errorf("%s: %v\n%s", flag, err, text)
		}
		manifest := string(state[string(node.StaticPodID(layout.APIServer))].File.Content)
		if !strings.Contains(manifest, "--authorization-config="+access.AuthorizationPath) || strings.Contains(manifest, "--authorization-webhook") {
			t.Errorf("%s:\n%s", flag, manifest)
		}
	}
}

func TestRevocationChangesNoManifest(t *testing.T) {
	in, id := load(t, "vip"), string(node.StaticPodID(layout.APIServer))
	before := string(in.state(t, "cp-1")[id].File.Content)
	in.Certs = in.Certs.Clone()
	in.Certs.Access = in.Certs.Access.Revoke("alice", time.Now()).RevokeAdmin(time.Now())
	if string(in.state(t, "cp-1")[id].File.Content) != before {
		t.Error("an apply after a revocation would restart the API server")
	}
}
