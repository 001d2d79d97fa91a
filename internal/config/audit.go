package config

import (
	"errors"
	"net/url"
	"strings"

	"github.com/zclconf/go-cty/cty"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"
	"k8s.io/apiserver/pkg/audit/policy"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Audit is the audit block: which requests the API servers record, and where they send the records.
type Audit struct {
	Policy  string // an audit.k8s.io/v1 Policy in YAML; "" for Slipway's default policy
	Webhook AuditWebhook
}

// AuditWebhook is a server to which the API servers send audit events. The zero value means no webhook.
type AuditWebhook struct {
	URL string // https
	CA  string // PEM certificates that verify the server
}

// ParseAuditPolicy validates an audit policy and returns it as YAML without comments. It rejects unknown fields, which an
// API server would ignore.
func ParseAuditPolicy(text []byte) (string, error) {
	if err := yaml.UnmarshalStrict(text, &auditv1.Policy{}); err != nil {
		return "", err
	}
	var fields map[string]any
	if err := yaml.Unmarshal(text, &fields); err != nil {
		return "", err
	}
	plain, err := yaml.Marshal(fields)
	if err != nil {
		return "", err
	}
	if _, err := policy.LoadPolicyFromBytes(plain); err != nil {
		return "", err
	}
	if !hclfile.PrintableLines(string(plain)) {
		return "", errors.New("it holds a character that cannot be seen")
	}
	return cty.NormalizeString(string(plain)), nil // as every text in a declaration
}

func readAudit(s hclfile.Section) (a Audit) {
	if text, from, ok := s.Content("policy", "audit policy"); ok {
		plain, err := ParseAuditPolicy([]byte(text))
		if err != nil {
			s.Errorf(s.At("policy"), "Unusable audit policy", "%s is no policy that an API server takes: %s. Expected YAML of kind Policy, apiVersion audit.k8s.io/v1.", from, err)
		}
		a.Policy = plain
	}
	hook := s.Sub("webhook")
	if hook.Block == nil || s.Block == nil {
		return a
	}
	if text, ok := hook.Text("url"); ok {
		switch u, err := url.Parse(text); {
		case err != nil || u.Scheme != "https" || u.Host == "" || strings.ContainsAny(text, "\r\n"):
			s.Errorf(hook.At("url"), "Bad address", "Expected https://HOST, with a port and a path if the server has them: what is recorded is not for everybody's eyes.")
		case u.User != nil || u.RawQuery != "":
			s.Errorf(hook.At("url"), "Secret in the file", "The address holds a name, a password or a query, and every node may read this setting. The server knows the API servers by their certificate.")
		default:
			a.Webhook.URL = text
		}
	}
	a.Webhook.CA = authorities(hook, "ca")
	return a
}

func (w writer) audit(a Audit) {
	w.settings("audit", func(b writer) {
		b.text("policy", a.Policy)
		b.settings("webhook", func(hook writer) {
			hook.text("url", a.Webhook.URL)
			hook.text("ca", a.Webhook.CA)
		})
	})
}
