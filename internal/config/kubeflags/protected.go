package kubeflags

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/flagfile"
)

// The programs of the control plane, as the tables below name them.
const (
	server    = layout.APIServer
	manager   = layout.ControllerManager
	scheduler = layout.Scheduler
	store     = "etcd"
	serving   = server + " " + manager + " " + scheduler
	all       = serving + " " + store
)

// closed is a row of the table of flags that a cluster file must not set.
type closed struct {
	programs string // one or more, by spaces
	flags    string // patterns as path.Match takes them, by spaces
	why      string // ends the sentence "--x of y cannot be set: "
	instead  string // a sentence, "" where there is nothing else to set
}

// table returns the protected flags. The first row that matches a flag gives the message.
func table() []closed {
	const (
		files = "it names a file on the machine, and the next control plane would lack it"
		wired = "the rest of the cluster goes by it, so Slipway sets it"
	)
	return []closed{
		// Authentication.
		{server, "oidc-*", "Slipway writes the API servers' authentication configuration, and they do not start with both", "Use an oidc block."},
		{server, "anonymous-auth", "strangers may see the API servers' health and nothing else", "An oidc block lets people log in."},
		{server, "enable-bootstrap-token-auth", "machines join by such tokens, and there are none until slipway token create makes one", ""},
		{server, "service-account-lookup", "without it, the token of a deleted service account or pod would still be good", ""},
		{serving, "requestheader-*", "other API servers that are asked through this one believe these headers, and this one lets through any but its own", ""},

		// Authorization and admission.
		{server, "authorization-*", "Node and RBAC authorize every request", "Use roles and their bindings."},
		{server, "admission-control", "it would replace all admission plugins", "Use enable-admission-plugins, which adds to them."},
		{server, "aggregator-reject-forwarding-redirect", "other API servers could send this one, with its credentials, to any address", ""},
		{server, "emulated-version emulation-forward-compatible runtime-config-emulation-forward-compatible", "an older version lacks protections that this one has", ""},
		{server, "debug-socket-path", "who reaches the socket is not asked who he is", "profiling serves the same to those who may see it."},
		{manager, "use-service-account-credentials", "every controller would have the rights of all", ""},

		// Keys, certificates, and what is sealed with them.
		{server, "service-account-signing-endpoint service-account-issuer", wired, ""},
		{server, "tls-cert-file tls-private-key-file", wired, "More names for the API servers' certificates go into pki { extra_sans = […] }."},
		{manager, "cluster-signing-*-file root-ca-file service-account-private-key-file", "Slipway's authorities sign what the cluster signs", ""},
		{store, "client-cert-auth peer-client-cert-auth auto-tls peer-auto-tls", "etcd holds everything, and only its own authority's certificates open it", ""},
		{store, "*peer-skip-client-san-verification", "a member's certificate would be good from any address", ""},

		// What is recorded, and what is kept.
		{server, "audit-policy-file", files, "Use an audit block, which takes a policy and a webhook."},
		{server, "etcd-prefix etcd-servers-overrides", "objects would lie where nothing finds them, and where no archive holds them", ""},
		{store, "unsafe-no-fsync", "what was acknowledged would be lost with the machine's power", ""},
		{store, "strict-reconfig-check", "a change of members could end the quorum", ""},
		{store, "force-new-cluster force", "the member would forget all others", "slipway etcd recover does this where it has to be."},
		{store, "experimental-initial-corrupt-check experimental-compact-hash-check-enabled", "Slipway has the feature gates of these checks on", ""},
		{store, "quota-backend-bytes", wired, "Use etcd { quota_gib = … }."},

		// Addresses, names and ranges.
		{server, "service-node-port-range", wired, "Use network { node_ports = … }."},
		{serving, "*-cidr service-cluster-ip-range", wired, "Use the network block."},
		{server, "bind-address", "one address holds on no other control plane", "Write 0.0.0.0 for all addresses of each."},
		{manager + " " + scheduler, "bind-address", "probes reach them on loopback", "Write 0.0.0.0, or metrics {}: then they can be read from other machines, with a token."},
		{store, "listen-metrics-urls", "the value must suit all control planes, and probes need port 2381 on loopback", "Only http://0.0.0.0:2381 does. Or write metrics {}."},
		{serving, "*-address secure-port peer-advertise-* master", wired, ""},
		{server, "etcd-servers", wired, ""},
		{manager, "cluster-name allocate-node-cidrs", wired, ""},
		{manager + " " + scheduler, "leader-elect leader-elect-resource-*", "two would do the same work twice", ""},
		{store, "*distributed-tracing-address", "etcd sends traces unencrypted", ""},
		{store, "*-urls name initial-cluster* discovery*", wired, ""},

		// Files.
		{serving, "client-ca-file kubelet-certificate-authority kubelet-client-* proxy-client-* etcd-*file service-account-key-file service-account-signing-key-file", wired, ""},
		{serving, "*kubeconfig", wired, ""},
		{store, "*-dir *cert-file *key-file *-ca-file", wired, ""},
		{all, "*-file *-dir", files, ""},
		{all, "help version write-config-to", "the program would end at once", ""},
	}
}

// Refusal returns a message that says why a cluster file may not set the flag of program to value, and what to do
// instead. It returns "" if the value is allowed. It does not check that the flag exists.
func Refusal(program, flag, value string) string {
	about := fmt.Sprintf("--%s of %s", flag, program)
	if ListensEverywhere(program, flag, value) {
		return ""
	}
	if slices.Contains(flagfile.Flags(program), flag) {
		return fmt.Sprintf("%s cannot be set: the next control plane would lack its file. Name a file on your machine, "+
			"and Slipway copies it: files = { %s = \"…\" }.", about, flag)
	}
	if judge := judges()[program+" "+flag]; judge != nil {
		if problem := judge(value); problem != "" {
			return fmt.Sprintf("%s cannot be %q: %s.", about, value, problem)
		}
		return ""
	}
	for _, c := range table() {
		if !matches(c.programs, program) || !matches(c.flags, flag) {
			continue
		}
		if c.instead == "" {
			return fmt.Sprintf("%s cannot be set: %s. Remove it.", about, c.why)
		}
		return fmt.Sprintf("%s cannot be set: %s. %s", about, c.why, c.instead)
	}
	return ""
}

// Warning returns a warning about the consequences of an allowed flag value, without a final full stop. It returns ""
// if there is nothing to warn about.
func Warning(program, flag, value string) string {
	if ListensEverywhere(program, flag, value) {
		return exposure(program)
	}
	const plugin = "AlwaysPullImages"
	if program+" "+flag != server+" enable-admission-plugins" || !slices.Contains(items(value), plugin) {
		return ""
	}
	return "with " + plugin + ", new pods of kube-proxy, flannel, CoreDNS and metrics-server do not start, since no registry has their images: have containerd find them in a mirror of slipway.local (/etc/containerd/certs.d), or use a policy that leaves out kube-system"
}

func matches(patterns, name string) bool {
	for _, p := range strings.Fields(patterns) {
		if ok, err := path.Match(p, name); ok && err == nil {
			return true
		}
	}
	return false
}
