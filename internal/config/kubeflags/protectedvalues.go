package kubeflags

import (
	"crypto/tls"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// judge returns why a flag's value is not allowed, as the end of a sentence, or "" if it is allowed.
type judge func(value string) (problem string)

// judges returns the checks of the flags that allow only some values, keyed by "program flag".
func judges() map[string]judge {
	const modern = "these versions are secure"
	out := map[string]judge{
		// To what Slipway enables, any plugin can be added. Those that may be off fill in defaults; all others hold a rule.
		server + " enable-admission-plugins":  listOf(anything),
		server + " disable-admission-plugins": listOf(only("plugins that fill in defaults can be off", "DefaultIngressClass", "DefaultStorageClass", "DefaultTolerationSeconds", "PodTopologyLabels")),
		server + " feature-gates": gates(map[string]bool{
			// What a stolen kubelet's certificate can do.
			"AuthorizeNodeWithSelectors": true, "AuthorizeWithSelectors": true, "ServiceAccountNodeAudienceRestriction": true,
			"ServiceAccountTokenNodeBindingValidation": true, "DRAResourceClaimGranularStatusAuthorization": true,
			"AllowInsecureKubeletCertificateSigningRequests": false,
			// What people and pods can do with rights that they do not have, or have no more.
			"AuthorizePodWebsocketUpgradeCreatePermission": true, "TokenRequestServiceAccountUIDValidation": true,
			// What strangers can do.
			"AnonymousAuthConfigurableEndpoints": true, "StructuredAuthenticationConfiguration": true, "UnauthenticatedHTTP2DOSMitigation": true,
			"AllBeta": true, // some of these are beta
		}),
		server + " runtime-config":            stableAPIs,
		server + " requestheader-uid-headers": only("this header is kept from strangers", "X-Remote-Uid"),
		server + " audit-log-path":            auditLog,
		manager + " controllers":              controllers,
		store + " feature-gates":              gates(map[string]bool{"InitialCorruptCheck": true, "CompactHashCheck": true}),
		store + " tls-min-version":            only(modern, "TLS1.2", "TLS1.3"),
		store + " tls-max-version":            only(modern, "TLS1.2", "TLS1.3"),
		store + " cipher-suites":              listOf(cipherSuite),
	}
	for _, flag := range []string{"version", "cache-authorized-ttl", "cache-unauthorized-ttl"} {
		out[server+" authorization-webhook-"+flag] = anything
	}
	for _, program := range strings.Fields(serving) {
		out[program+" tls-min-version"] = only(modern, "VersionTLS12", "VersionTLS13")
		out[program+" tls-cipher-suites"] = listOf(cipherSuite)
		if program != server {
			out[program+" authorization-always-allow-paths"] = listOf(only("health and metrics are for everybody", "/healthz", "/livez", "/readyz", "/metrics"))
		}
	}
	return out
}

// IsAdditive reports whether flag takes a list, such as feature-gates, in which the user's value extends Slipway's value and
// does not replace it.
func IsAdditive(flag string) bool {
	return slices.Contains([]string{"enable-admission-plugins", "controllers", "feature-gates"}, flag)
}

// MergeLists returns the comma-separated list own, followed by the items of the list more that own lacks.
func MergeLists(own, more string) string {
	all := items(own)
	for _, item := range items(more) {
		if !slices.Contains(all, item) {
			all = append(all, item)
		}
	}
	return strings.Join(all, ",")
}

func items(list string) (out []string) {
	for _, item := range strings.Split(list, ",") {
		if item = strings.TrimSpace(item); item != "" {
			out = append(out, item)
		}
	}
	return out
}

// only allows these values; why is true of them and of no others.
func only(why string, allowed ...string) judge {
	return func(value string) string {
		if slices.Contains(allowed, value) {
			return ""
		}
		return fmt.Sprintf("only %s: %s", why, strings.Join(allowed, ", "))
	}
}

func anything(string) string { return "" }

// listOf judges each item. One with other signs than names have is refused: programs read lists as lines of CSV, and
// would take away what quotes it.
func listOf(item judge) judge {
	name := regexp.MustCompile(`^[A-Za-z0-9_/*-]+$`)
	return func(value string) string {
		for _, i := range items(value) {
			if !name.MatchString(i) {
				return fmt.Sprintf("%s is no name in a list with commas", i)
			}
			switch problem := item(i); {
			case problem == "":
			case i == value:
				return problem
			default:
				return i + ": " + problem
			}
		}
		return ""
	}
}

func cipherSuite(name string) string {
	if slices.ContainsFunc(tls.InsecureCipherSuites(), func(c *tls.CipherSuite) bool { return c.Name == name }) {
		return "it is insecure"
	}
	return ""
}

// controllers lets those be turned off that neither joining nor access goes by.
func controllers(value string) string {
	return listOf(func(name string) string {
		off, isOff := strings.CutPrefix(name, "-")
		needed := "*serviceaccount* *service-account* csr* certificatesigningrequest-* *token*cleaner* bootstrap*signer* node*ipam* node*lifecycle* root-ca-* clusterrole-* namespace* resourcequota*"
		if isOff && matches(needed, off) {
			return "nodes join, and accounts and roles hold, by what it does"
		}
		return ""
	})(value)
}

// gates refuses to set feature gates to other values than these.
func gates(wanted map[string]bool) judge {
	return func(value string) string {
		for _, s := range ParseGates(value) {
			want, protects := wanted[strings.TrimPrefix(s.Gate, "kube:")]
			if on, err := strconv.ParseBool(s.Value); protects && err == nil && on != want {
				return fmt.Sprintf("a protection would end with %s=%s", s.Gate, s.Value)
			}
		}
		return ""
	}
}

// stableAPIs refuses to turn off APIs that are neither alpha nor beta: policies, roles and Slipway itself go by them.
func stableAPIs(value string) string {
	stable := regexp.MustCompile(`^(api/all|api/ga|[^/]*/v[0-9]+(/.*)?)$`)
	for _, item := range items(value) {
		api, set, _ := strings.Cut(item, "=")
		if on, err := strconv.ParseBool(strings.TrimSpace(set)); err == nil && !on && stable.MatchString(strings.TrimSpace(api)) {
			return fmt.Sprintf("policies, roles and nodes go by stable APIs, so only alpha and beta ones can be off, and not %s", api)
		}
	}
	return ""
}

func auditLog(file string) string {
	const dir = "/var/log/kubernetes/audit"
	if file == "-" || path.Dir(file) == dir && path.Clean(file) == file {
		return ""
	}
	return "the log would be lost. Slipway takes a file in " + dir + ", or - for the program's own log"
}
