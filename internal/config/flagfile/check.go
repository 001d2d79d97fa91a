package flagfile

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/csv"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
	"k8s.io/apiserver/pkg/apis/apiserver/v1beta1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"
)

// unknownOrMistyped matches the parts of a decoding error that name a field and quote no value.
var unknownOrMistyped = regexp.MustCompile(`unknown field "[\w.-]*"|field \S+ of type \S+`)

// DecodeStrict parses the YAML document content into the typed object into. It refuses unknown fields.
func DecodeStrict(content []byte, into any) error {
	if err := yaml.UnmarshalStrict(content, into); err != nil {
		return errors.New(strings.TrimSuffix("it does not match its kind: "+unknownOrMistyped.FindString(err.Error()),
			": "))
	}
	return nil
}

func checkTracing(content []byte) error {
	var c apiserverv1.TracingConfiguration
	if err := DecodeStrict(content, &c); err != nil {
		return err
	}
	if rate := c.SamplingRatePerMillion; rate != nil && (*rate < 0 || *rate > 1_000_000) {
		return errors.New("samplingRatePerMillion must be from 0 to 1000000")
	}
	return nil
}

func checkEgress(content []byte) error {
	return DecodeStrict(content, new(v1beta1.EgressSelectorConfiguration))
}

func checkKubeconfig(content []byte) error {
	c, err := clientcmd.Load(content)
	if err != nil || len(c.Clusters) == 0 {
		return errors.New("expected a kubeconfig with the webhook's server in clusters")
	}
	for _, user := range c.AuthInfos {
		if user.Exec != nil {
			return errors.New("a user has exec, and the API server's container has no such program. Use a token or a certificate")
		}
	}
	return nil
}

// AnonymousPaths returns what callers without credentials may ask an API server for: its health, and what a machine
// reads before it joins.
func AnonymousPaths() []string {
	return []string{"/livez", "/readyz", "/healthz", "/api/v1/namespaces/kube-public/configmaps/cluster-info"}
}

func checkAuthentication(content []byte) error {
	var c apiserverv1.AuthenticationConfiguration
	if err := DecodeStrict(content, &c); err != nil {
		return err
	}
	isOther := func(c apiserverv1.AnonymousAuthCondition) bool { return !slices.Contains(AnonymousPaths(), c.Path) }
	if a := c.Anonymous; a != nil &&
		(!a.Enabled || len(a.Conditions) == 0 || slices.ContainsFunc(a.Conditions, isOther)) {
		return fmt.Errorf("remove anonymous. Slipway allows anonymous requests for %s, which probes and joining need, "+
			"and for nothing else", strings.Join(AnonymousPaths(), ", "))
	}
	for i, jwt := range c.JWT {
		if !strings.HasPrefix(jwt.Issuer.URL, "https://") || len(jwt.Issuer.Audiences) == 0 {
			return fmt.Errorf("jwt[%d].issuer needs an https url and audiences", i)
		}
	}
	return nil
}

func checkAuthorization(content []byte) error {
	var c apiserverv1.AuthorizationConfiguration
	if err := DecodeStrict(content, &c); err != nil {
		return err
	}
	count := map[string]int{}
	for i, a := range c.Authorizers {
		if count[a.Type]++; !slices.Contains([]string{"Node", "RBAC", "Webhook"}, a.Type) || a.Name == "" {
			return fmt.Errorf("authorizers[%d] needs a name, and the type Node, RBAC or Webhook", i)
		}
	}
	if count["Node"] != 1 || count["RBAC"] != 1 {
		return errors.New("authorizers must list the types Node and RBAC, once each: the cluster's own access depends on them")
	}
	return nil
}

func checkScheduler(content []byte) error {
	doc, err := Parse(content)
	if err != nil {
		return err
	}
	if doc["apiVersion"] != "kubescheduler.config.k8s.io/v1" {
		return errors.New("expected apiVersion: kubescheduler.config.k8s.io/v1")
	}
	for _, f := range []struct {
		name string
		want any
	}{
		{"leaderElect", true}, {"resourceLock", "leases"},
		{"resourceName", "kube-scheduler"}, {"resourceNamespace", "kube-system"},
	} {
		got, found, err := unstructured.NestedFieldNoCopy(doc, "leaderElection", f.name)
		if err != nil || found && got != f.want {
			return fmt.Errorf("leaderElection.%s must be %v or absent, or else two schedulers could place the same pod",
				f.name, f.want)
		}
	}
	return nil
}

func checkSNI(content []byte) error {
	if _, err := tls.X509KeyPair(content, content); err != nil {
		return errors.New("expected a certificate and its private key in one PEM file: cat tls.crt tls.key")
	}
	for _, name := range []string{"localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc"} {
		if ServesName(content, name) {
			return fmt.Errorf("the certificate is for %s. The cluster's own clients use that name, and would not trust it. "+
				"Use one with public DNS names only", name)
		}
	}
	return nil
}

// ServesName reports whether an API server would present the certificate in the file for [SNI] to clients that ask for
// the DNS name. The API server also looks at the common name, and ignores IP addresses:
// https://github.com/kubernetes/apiserver/blob/v0.36.3/pkg/server/dynamiccertificates/named_certificates.go
func ServesName(content []byte, name string) bool {
	pair, err := tls.X509KeyPair(content, content)
	if err != nil {
		return false
	}
	names := x509.Certificate{DNSNames: append(pair.Leaf.DNSNames, pair.Leaf.Subject.CommonName)}
	return name != "" && names.VerifyHostname(name) == nil
}

func checkTokens(content []byte) error {
	r := csv.NewReader(bytes.NewReader(content))
	r.FieldsPerRecord = -1
	records, err := r.ReadAll()
	if err != nil || slices.ContainsFunc(records, func(r []string) bool { return len(r) < 3 }) {
		return errors.New(`expected lines such as TOKEN,USER,UID,"GROUP1,GROUP2"`)
	}
	return nil
}

func checkCRL(content []byte) error {
	if _, err := x509.ParseRevocationList(content); err != nil {
		return errors.New("expected a certificate revocation list in DER form: openssl crl -outform DER")
	}
	return nil
}

// PodSecurityPlugin is the name of the admission plugin that the pod_security block configures.
const PodSecurityPlugin = "PodSecurity"

// ParseAdmission parses an AdmissionConfiguration.
func ParseAdmission(content []byte) (*apiserverv1.AdmissionConfiguration, error) {
	c := new(apiserverv1.AdmissionConfiguration)
	return c, DecodeStrict(content, c)
}

// Configures reports whether content is an AdmissionConfiguration with settings for the plugin.
func Configures(content []byte, plugin string) bool {
	c, err := ParseAdmission(content)
	return err == nil && slices.ContainsFunc(c.Plugins,
		func(p apiserverv1.AdmissionPluginConfiguration) bool { return p.Name == plugin })
}

// Unconfigured returns a plugin of the comma-separated list enabled that keeps an API server from starting, because the
// AdmissionConfiguration content has no settings for it. It returns "" if there is none. content may be nil.
func Unconfigured(enabled string, content []byte) string {
	for plugin := range strings.SplitSeq(enabled, ",") {
		plugin = strings.TrimSpace(plugin)
		if (plugin == "EventRateLimit" || plugin == "ImagePolicyWebhook") && !Configures(content, plugin) {
			return plugin
		}
	}
	return ""
}

func checkAdmission(content []byte) error {
	c, err := ParseAdmission(content)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for i, p := range c.Plugins {
		switch {
		case p.Name == "" || seen[p.Name]:
			err = errors.New("its name is missing, or an earlier plugin has it")
		case p.Configuration == nil || p.Path != "":
			err = errors.New("it needs configuration or path")
		case p.Name == "EventRateLimit":
			err = checkEventRateLimit(p.Configuration.Raw)
		case p.Name == PodSecurityPlugin:
			err = checkPodSecurity(p.Configuration.Raw)
		}
		if seen[p.Name] = true; err != nil {
			return fmt.Errorf("plugins[%d]: %w", i, err)
		}
	}
	return nil
}

// checkEventRateLimit follows https://kubernetes.io/docs/reference/config-api/apiserver-eventratelimit.v1alpha1/.
func checkEventRateLimit(content []byte) error {
	var c struct {
		APIVersion, Kind string
		Limits           []struct {
			Type                  string
			QPS, Burst, CacheSize int32
		}
	}
	if err := DecodeStrict(content, &c); err != nil {
		return err
	}
	if c.APIVersion != "eventratelimit.admission.k8s.io/v1alpha1" || c.Kind != "Configuration" || len(c.Limits) == 0 {
		return errors.New("expected apiVersion: eventratelimit.admission.k8s.io/v1alpha1, kind: Configuration, and limits")
	}
	for i, l := range c.Limits {
		if !slices.Contains([]string{"Server", "Namespace", "User", "SourceAndObject"}, l.Type) || l.QPS <= 0 ||
			l.Burst <= 0 || l.CacheSize < 0 {
			return fmt.Errorf("limits[%d] needs the type Server, Namespace, User or SourceAndObject, and qps and burst above 0", i)
		}
	}
	return nil
}

// checkPodSecurity follows https://kubernetes.io/docs/tasks/configure-pod-container/enforce-standards-admission-controller/.
func checkPodSecurity(content []byte) error {
	var c struct {
		APIVersion, Kind string
		Defaults         map[string]string
		Exemptions       struct{ Usernames, Namespaces, RuntimeClasses []string }
	}
	if err := DecodeStrict(content, &c); err != nil {
		return err
	}
	if !strings.HasPrefix(c.APIVersion, "pod-security.admission.config.k8s.io/") ||
		c.Kind != "PodSecurityConfiguration" {
		return errors.New("expected apiVersion: pod-security.admission.config.k8s.io/v1, and kind: PodSecurityConfiguration")
	}
	for _, mode := range []string{"enforce", "warn", "audit"} {
		if !slices.Contains([]string{"", "privileged", "baseline", "restricted"}, c.Defaults[mode]) {
			return fmt.Errorf("defaults.%s must be privileged, baseline or restricted", mode)
		}
	}
	return nil
}
