package config

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// OIDC is an oidc block: a provider of identities whose users may log in.
type OIDC struct {
	Name           string
	Issuer         string            // https URL, just as tokens name it
	ClientIDs      []string          // a token is for one of them
	CA             string            // certificates (PEM) that the provider's is checked against; "" for those that the control planes' system trusts
	UsernameClaim  string            // whose value is the user's name
	UsernamePrefix string            // before what the claim says; may be ""
	GroupsClaim    string            // "" for no groups
	GroupsPrefix   string            // as UsernamePrefix
	RequiredClaims map[string]string // a token without these values is refused
}

// TrustsSystem reports whether a provider's certificate is checked against those that the control planes' system trusts.
func (c *Cluster) TrustsSystem() bool {
	return slices.ContainsFunc(c.OIDC, func(p OIDC) bool { return p.CA == "" })
}

const mostProviders = 64 // that an API server takes

// ReservedNames are beginnings of names that are the cluster's own: no provider's user is one of these, or in such a group.
func ReservedNames() []string {
	return []string{"system:", "kubeadm:", "slipway:", layout.APIServer, "kubernetes-admin", "kubernetes-super-admin"}
}

// ServiceAccountIssuer is whom the tokens of the cluster's own service accounts are from.
func (c *Cluster) ServiceAccountIssuer() string {
	return "https://kubernetes.default.svc." + c.Network.DNS
}

// readOIDC comes after the network, whose domain is part of the cluster's own issuer.
func (d *draft) readOIDC(top hclfile.Section) {
	if top.Block == nil {
		return
	}
	names, issuers := map[string]bool{}, map[string]bool{d.ServiceAccountIssuer(): true}
	for i, b := range top.Block.All("oidc") {
		s := top.Of(b)
		p := OIDC{Name: b.Label, UsernameClaim: "sub", UsernamePrefix: b.Label + ":"}
		switch wrong := validation.IsDNS1123Label(b.Label); {
		case i == mostProviders:
			d.Errorf(b.DefRange, "Too many providers", "API servers take %d at most.", mostProviders)
		case b.Unlabelled():
		case len(wrong) > 0:
			d.Errorf(b.LabelRange, "Bad provider name", "%q is no name for a provider: expected lower-case letters, digits and -, such as \"corp\". Its users are then corp:NAME.", b.Label)
		case names[b.Label]:
			d.Errorf(b.LabelRange, "Second oidc block of that name", "There is a provider %q already. Give each its own name.", b.Label)
		}
		names[b.Label] = true
		if issuer, ok := s.Text("issuer"); ok {
			if problem := checkIssuer(issuer); problem != "" {
				d.Errorf(s.At("issuer"), "Bad issuer", "%s.", problem)
			} else if issuers[issuer] {
				d.Errorf(s.At("issuer"), "Issuer taken", "%s is the issuer of another oidc block, or of the cluster's own service accounts. An API server takes each once.", issuer)
			}
			p.Issuer, issuers[issuer] = issuer, true
		}
		p.ClientIDs = clientIDs(s)
		p.CA = authorities(s, "ca")
		p.UsernameClaim = claim(s, "username_claim", p.UsernameClaim)
		p.UsernamePrefix = identityPrefix(s, "username_prefix", p.UsernamePrefix)
		if p.GroupsClaim = claim(s, "groups_claim", ""); p.GroupsClaim != "" {
			p.GroupsPrefix = b.Label + ":"
		}
		p.GroupsPrefix = identityPrefix(s, "groups_prefix", p.GroupsPrefix)
		if s.Has("groups_prefix") && !s.Has("groups_claim") {
			d.Errorf(s.At("groups_prefix"), "Prefix without groups", "Which claim of a token lists the user's groups? Set groups_claim, often \"groups\", or remove groups_prefix.")
		}
		if pairs, ok := s.Pairs("required_claims"); ok {
			p.RequiredClaims = map[string]string{}
			for _, c := range pairs {
				if c.Key == "" {
					d.Errorf(c.At, "Bad claim", "A claim has a name, such as \"hd\".")
				}
				p.RequiredClaims[c.Key] = c.Value
			}
		}
		d.OIDC = append(d.OIDC, p)
	}
}

// checkIssuer is what an API server would not take in an issuer's URL; "" if it takes it.
func checkIssuer(text string) (problem string) {
	const form = "expected https://HOST, with a path if the provider has one, just as its tokens say in \"iss\""
	switch u, err := url.Parse(text); {
	case err != nil || u.Host == "":
		return fmt.Sprintf("%q is no URL: %s", text, form)
	case u.Scheme != "https":
		return fmt.Sprintf("%q is no https URL: %s", text, form)
	case u.User != nil || u.RawQuery != "" || u.ForceQuery || u.Fragment != "" || strings.HasSuffix(text, "#"):
		return fmt.Sprintf("%q is more than an issuer: %s", u.Redacted(), form)
	case strings.HasSuffix(u.Path, "/.well-known/openid-configuration"):
		return fmt.Sprintf("%q is the provider's description, which lies below its issuer: leave out /.well-known/openid-configuration", text)
	}
	return ""
}

func clientIDs(s hclfile.Section) (ids []string) {
	items, ok := s.List("client_ids")
	if ok && len(items) == 0 {
		s.Errorf(s.At("client_ids"), "No client", "Tokens are for a client of the provider's. Name at least the one that kubectl logs in with.")
	}
	for _, it := range items {
		if it.Value == "" || slices.Contains(ids, it.Value) {
			s.Errorf(it.At, "Bad client", "%q is empty, or there twice. Expected the client's ID, as the provider has it.", it.Value)
			continue
		}
		ids = append(ids, it.Value)
	}
	return ids
}

func claim(s hclfile.Section, name, otherwise string) string {
	claim, ok := s.Text(name)
	if !ok {
		return otherwise
	}
	if claim == "" {
		s.Errorf(s.At(name), "Bad claim", "%s names a claim of the provider's tokens, such as \"email\" or \"groups\". Leave it out if there is none.", name)
	}
	return claim
}

// identityPrefix reads a prefix that makes no name of the cluster's own. One that does together with what a token says is refused by the API server.
func identityPrefix(s hclfile.Section, name, otherwise string) string {
	prefix, ok := s.Text(name)
	if !ok {
		prefix = otherwise
	}
	for _, own := range ReservedNames() {
		if strings.HasPrefix(prefix, own) {
			s.Errorf(s.At(name), "Prefix of the cluster's own", "Names that begin with %q are the cluster's own, and some of them may do everything. Write another %s.", own, name)
			break
		}
	}
	return prefix
}

// authorities reads certificates: the path of their file, or, as file() gives it, what is in it.
func authorities(s hclfile.Section, name string) string {
	text, from, ok := s.Content(name, "certificate")
	if !ok {
		return ""
	}
	certs, err := cert.ParseCertsPEM([]byte(text))
	switch {
	case strings.Contains(text, "PRIVATE KEY-----"):
		s.Errorf(s.At(name), "Secret in the file", "%s holds a private key, and every node may read this setting. Name a file that holds the authority's certificate alone.", from)
	case err != nil:
		s.Errorf(s.At(name), "Unusable certificate", "%s holds no certificate in PEM form that can be read: %s.", from, err)
	case len(certs) > 20:
		s.Errorf(s.At(name), "Too many certificates", "%s holds %d, and becomes part of the cluster's declaration. Name the server's own authority.", from, len(certs))
	default:
		if pem, err := cert.EncodeCertificates(certs...); err == nil { // without what stands between them
			return string(pem)
		}
	}
	return ""
}

// oidc writes prefixes always: one that is empty is not what it is without being said.
func (w writer) oidc(p OIDC) {
	b := w.block("oidc", p.Name)
	b.text("issuer", p.Issuer)
	b.texts("client_ids", p.ClientIDs)
	b.text("ca", p.CA)
	b.text("username_claim", p.UsernameClaim)
	b.body.SetAttributeValue("username_prefix", cty.StringVal(p.UsernamePrefix))
	if p.GroupsClaim != "" {
		b.text("groups_claim", p.GroupsClaim)
		b.body.SetAttributeValue("groups_prefix", cty.StringVal(p.GroupsPrefix))
	}
	b.pairs("required_claims", p.RequiredClaims)
}
