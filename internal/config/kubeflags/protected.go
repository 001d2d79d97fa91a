package kubeflags

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"iter"
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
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
		{server, "enable-bootstrap-token-auth", "machines join by such tokens, and there are none until `slipway token create` makes one", ""},
		{server, "service-account-lookup", "without it, the token of a deleted service account or pod would still be good", ""},
		{serving, "requestheader-*", "other API servers that are asked through this one believe these headers, and this one lets through any but its own", ""},

		// Authorization and admission.
		{server, "authorization-*", "Node and RBAC authorize every request", "Use roles and their bindings."},
		{server, "admission-control", "it would replace all admission plugins", "Use enable-admission-plugins, which adds to them."},
		{server, "aggregator-reject-forwarding-redirect", "other API servers could send this one, with its credentials, to any address", ""},
		{server, "emulated-version emulation-forward-compatible runtime-config-emulation-forward-compatible", "an older version lacks protections that this one has", ""},
		{server, "debug-socket-path", "who reaches the socket is not authenticated", "profiling serves the same to those who may see it."},
		{manager, "use-service-account-credentials", "every controller would have the rights of all", ""},

		// Keys, certificates, and what is sealed with them.
		{server, "service-account-signing-endpoint", wired, ""},
		{server, "service-account-issuer", wired, "Use service_account_issuer in the cluster block."},
		{server, "tls-cert-file tls-private-key-file", wired, "More names for the API servers' certificates go into pki { extra_sans = […] }."},
		{manager, "cluster-signing-*-file root-ca-file service-account-private-key-file", "Slipway's authorities sign what the cluster signs", ""},
		{store, "client-cert-auth peer-client-cert-auth auto-tls peer-auto-tls", "etcd holds everything, and only its own authority's certificates open it", ""},
		{store, "*peer-skip-client-san-verification", "a member's certificate would be good from any address", ""},

		// What is recorded, and what is kept.
		{server, "audit-policy-file", files, "Use an audit block, which takes a policy and a webhook."},
		{server, "etcd-prefix etcd-servers-overrides", "objects would lie where nothing finds them, and where no backup holds them", ""},
		{store, "unsafe-no-fsync", "what was acknowledged would be lost with the machine's power", ""},
		{store, "strict-reconfig-check", "a change of members could end the quorum", ""},
		{store, "force-new-cluster force", "the member would forget all others", "`slipway etcd recover` does this where it has to be."},
		{store, "experimental-initial-corrupt-check experimental-compact-hash-check-enabled", "Slipway has the feature gates of these checks on", ""},
		{store, "quota-backend-bytes", wired, "Use `etcd { quota_gib = … }`."},

		// Addresses, names and ranges.
		{server, "service-node-port-range", wired, "Use network { node_ports = … }."},
		{serving, "*-cidr service-cluster-ip-range", wired, "Use the network block."},
		{server, "bind-address", "one address holds on no other control plane", "Write 0.0.0.0 for all addresses of each."},
		{manager + " " + scheduler, "bind-address", "probes reach them on loopback", "Write 0.0.0.0, or metrics {}: then they can be read from other machines, with a token."},
		{store, "listen-metrics-urls", "the value must suit all control planes, and probes need port 2381 on loopback", "Write http://0.0.0.0:2381, or metrics {}."},
		{serving, "*-address secure-port peer-advertise-* master", wired, ""},
		{server, "etcd-servers", wired, ""},
		{manager, "cluster-name cluster-domain allocate-node-cidrs", wired, ""},
		{manager + " " + scheduler, "leader-elect leader-elect-resource-*", "two would do the same work twice", ""},
		{store, "*distributed-tracing-address", "etcd sends traces unencrypted", ""},
		{store, "*-urls name initial-cluster* discovery*", wired, ""},

		// Files.
		{serving, "client-ca-file kubelet-certificate-authority kubelet-client-* proxy-client-* etcd-*file service-account-key-file service-account-signing-key-file", wired, ""},
		{serving, "*kubeconfig", wired, ""},
		{store, "*-dir *cert-file *key-file *-ca-file", wired, ""},
		{serving, "storage-compression-config service-serving-*", files, ""},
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
	return "with " + plugin + ", new pods of kube-proxy, slipway-network, CoreDNS and metrics-server do not start, since no registry has their images: have containerd find them in a mirror of slipway.local (/etc/containerd/certs.d), or use a policy that leaves out kube-system"
}

func matches(patterns, name string) bool {
	for _, p := range strings.Fields(patterns) {
		if ok, err := path.Match(p, name); ok && err == nil {
			return true
		}
	}
	return false
}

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
	dir, isClean := path.Dir(file), path.Clean(file) == file
	switch {
	case file == "-", dir == layout.AuditLogs && isClean:
		return ""
	case !path.IsAbs(file) || !isClean || !layout.IsPlainPath(file) || path.Ext(file) != ".log":
		return "expected the plain path of a file that ends in .log, such as /srv/audit/api.log, or - for the program's own log"
	case noPlaceForLogs.MatchString(dir):
		return "the API server may write to that folder, so it must be one for logs of this kind alone, such as /var/log/apiserver or /srv/audit"
	}
	return ""
}

// noPlaceForLogs matches the folders of the system, those that a boot empties, and those that hold the cluster's data.
var noPlaceForLogs = regexp.MustCompile(`^/(opt|home|var|var/lib|var/log)?$|` +
	`^/(bin|boot|dev|etc|lib|lib64|proc|root|run|sbin|sys|tmp|usr|opt/cni|var/(run|spool|tmp|log/pods)|var/lib/(cni|containerd|etcd|kubelet|slipway))(/|$)`)

// ListenFlag returns the flag that can make program listen on all addresses of its machine.
func ListenFlag(program string) string {
	if program == store {
		return "listen-metrics-urls"
	}
	return "bind-address"
}

// wildcards returns the values of [ListenFlag] that stand for all addresses. Others cannot be set: a machine's own
// address holds on no other machine, and probes need the port and loopback.
func wildcards(program string) []string {
	if program == store {
		return []string{fmt.Sprintf("http://0.0.0.0:%d", layout.EtcdMetricsPort),
			fmt.Sprintf("http://[::]:%d", layout.EtcdMetricsPort)}
	}
	return []string{"0.0.0.0", "::"}
}

// ListensEverywhere reports whether the flag's value makes program listen on all addresses of its machine.
func ListensEverywhere(program, flag, value string) bool {
	return flag == ListenFlag(program) && slices.Contains(wildcards(program), value)
}

// exposure returns a warning about what program exposes on all addresses, or "" for the API server.
func exposure(program string) string {
	const instead = " on all addresses of the control planes; metrics {} serves them only on the nodes' addresses, with a token"
	switch program {
	case server:
		return ""
	case store:
		return "etcd serves its metrics to anyone, without TLS," + instead
	}
	return program + " serves its metrics" + instead
}

// protectedField is a row of the table of fields that a cluster file must not set freely.
type protectedField struct {
	paths   string // patterns as path.Match takes them, separated by spaces; each also covers the fields below it
	allowed []any  // values that may be set all the same
	why     string // ends the sentence "x cannot be set: "; "" for an exception to a later row
	instead string // a sentence; "" for "Remove it."
}

// protectedFields returns the table of program. The first row that matches a field decides.
func protectedFields(program string) []protectedField {
	const (
		wired  = "the rest of the cluster depends on it, so Slipway sets it"
		cri    = "plugins/io.containerd.cri.v1."
		runc   = cri + "runtime/containerd/runtimes/runc/"
		socket = "/run/containerd/containerd.sock"
	)
	values := func(v ...any) []any { return v }
	local := func(port int) []any {
		return values(layout.Loopback(port), fmt.Sprint("0.0.0.0:", port), "0.0.0.0", "127.0.0.1", "")
	}
	return map[string][]protectedField{
		Kubelet: {
			{"apiVersion kind", values("kubelet.config.k8s.io/v1beta1", "KubeletConfiguration"), "it is the format of the file", ""},
			{"authentication/anonymous/enabled", values(false), "strangers could run commands in all pods", ""},
			{"authentication/webhook/enabled enableServer registerNode cgroupsPerQOS", values(true), wired, ""},
			{"authentication/x509", values(layout.PKI + "/ca.crt"), "only the cluster's CA may sign the kubelet's clients", ""},
			{"authorization/mode", values("Webhook"), "every service account could run commands in all pods", ""},
			{"readOnlyPort", values(int64(0)), "that port shows all pods to strangers", "Read the metrics on port 10250, with a token."},
			{"tlsMinVersion", values("VersionTLS12", "VersionTLS13"), "older versions are insecure", ""},
			{"rotateCertificates serverTLSBootstrap", values(true), "the kubelet's certificates would expire", ""},
			{"tlsCertFile tlsPrivateKeyFile", nil,
				"the kubelet's certificates are signed by the cluster's CA, and Slipway sees to their renewal", ""},
			{"featureGates/RotateKubeletServerCertificate featureGates/AllBeta", values(true),
				"a worker could not renew its serving certificate", ""},
			{"staticPodURL staticPodURLHeader", nil, "the server at that URL would be root on the node", "Use a DaemonSet."},
			{"staticPodPath", values(layout.Manifests), wired, ""},
			{"address", values("0.0.0.0"), "it differs from node to node", ""},
			{"port", values(int64(layout.KubeletPort)), wired, ""},
			{"healthzPort", values(int64(layout.KubeletHealthPort)), wired, ""},
			{"healthzBindAddress", values("127.0.0.1", "0.0.0.0"), wired, ""},
			{"podLogsDir", values("/var/log/pods"), wired, ""},
			{"clusterDomain", nil, wired, "Use network { dns = … }."},
			{"podCIDR", nil, wired, "Use network { pods = … }."},
			{"registerWithTaints", nil, "it would apply only when the Node is created", "Use taints in the node block."},
			{"cgroupDriver", nil, "it must match containerd's, and Slipway chooses both by the machine", ""},
			{"cgroupRoot", values("", "/"), wired, ""},
			{"containerRuntimeEndpoint", values("unix://" + socket), wired, ""},
			{"imageServiceEndpoint runOnce", nil, wired, ""},
		},
		KubeProxy: {
			{"apiVersion kind", values("kubeproxy.config.k8s.io/v1alpha1", "KubeProxyConfiguration"), "it is the format of the file", ""},
			{"mode", nil, wired, "Use network { proxy = … }."},
			{"clusterCIDR", nil, wired, "Use network { pods = … }."},
			{"clientConnection/kubeconfig hostnameOverride", nil, wired, ""},
			{"bindAddress", values("0.0.0.0"), "it differs from node to node", ""},
			{"healthzBindAddress", local(layout.KubeProxyHealthPort), wired, ""},
			{"metricsBindAddress", local(layout.KubeProxyMetricsPort), wired, ""},
			{"winkernel windowsRunAsService", nil, "it is for Windows", ""},
		},
		Containerd: {
			{"version", values(int64(3)), "it is the format of the file", "containerd config migrate converts an older file."},
			{"root state", nil, wired, "Use data_directory to put the data on another disk."},
			{"grpc/max_* debug/level debug/format debug/log_trace_id plugins/io.containerd.server.v1.metrics", nil, "", ""},
			{"grpc/address", values(socket), wired, ""},
			{"plugins/io.containerd.shim.v1.manager/env", nil, "it can load code into every shim, and may hold a secret", ""},
			{"grpc ttrpc debug plugins/io.containerd.server.v1.*", nil, "access to containerd's sockets means root on the node", ""},
			{"plugins/io.containerd.grpc.v1.cri/stream_server_address", values("127.0.0.1"), "its streams have no authentication", ""},
			{"plugins/io.containerd.grpc.v1.cri/disable_tcp_service", values(true), "access to that service means root on the node", ""},
			{"stream_processors", nil, "it runs commands as root on the nodes", "Put it into a file of a host block, and name that file in imports."},
			{cri + "images/registry/config_path", values(layout.Registries), wired, "Use a registry block."},
			{cri + "images/registry plugins/io.containerd.transfer.v1.local/config_path", nil,
				"Slipway writes the settings of registries, and keeps their passwords out of the cluster", "Use a registry block."},
			{"plugins/io.containerd.tracing.*/headers", nil, "it may hold a secret, and every node can read these settings", ""},
			{cri + "images/pinned_images/sandbox", nil, "that image comes from the bundle", ""},
			{cri + "runtime/cni/bin_dir* " + cri + "runtime/cni/conf_dir", nil, wired, ""},
			{runc + "runtime_type", values("io.containerd.runc.v2"), wired, "A runtime block adds another runtime."},
			{runc + "runtime_path " + runc + "options/BinaryName", nil, wired, "A runtime block adds another runtime."},
			{runc + "options/SystemdCgroup", nil, "it must match the kubelet's cgroup driver, and Slipway chooses both by the machine", ""},
			{"plugins/io.containerd.snapshotter.v1.overlayfs/root_path plugins/io.containerd.snapshotter.v1.overlayfs/upperdir_label", nil,
				"Slipway installs its programs from that snapshotter", ""},
		},
	}[program]
}

// minMessageSize is containerd's default limit of a gRPC message, in bytes.
const minMessageSize = 16 << 20

// FieldRefusal returns a message that says why a cluster file may not set the field at path in program's configuration
// to value, and what to do instead. It returns "" if the value is allowed. value is not a map: the caller asks about
// each of a map's fields. FieldRefusal does not check that the field exists.
func FieldRefusal(program string, path []string, value any) string {
	about := FieldName(path) + " of " + program
	if items, isList := value.([]any); isList {
		for _, item := range items {
			if problem := listItemProblem(FieldName(path), fmt.Sprint(item)); problem != "" {
				return fmt.Sprintf("%s cannot have %q: %s. Remove it.", about, item, problem)
			}
		}
	}
	if size, isInt := value.(int64); isInt && size < minMessageSize && matches("grpc.max_*", strings.ToLower(FieldName(path))) {
		return fmt.Sprintf("%s cannot be %d: a low limit rejects requests of the kubelet and of Slipway. Write at least %d, or remove it.",
			about, size, minMessageSize)
	}
	for _, p := range protectedFields(program) {
		covered := false
		for i := range path { // containerd ignores the case of names
			covered = covered || matches(strings.ToLower(p.paths), strings.ToLower(strings.Join(path[:i+1], "/")))
		}
		switch {
		case !covered:
		case p.why == "" || slices.ContainsFunc(p.allowed, func(v any) bool { return reflect.DeepEqual(v, value) }):
			return ""
		case p.allowed != nil:
			return fmt.Sprintf("%s cannot be %#v: %s. %s", about, value, p.why, cmp.Or(p.instead, "Remove it."))
		default:
			return fmt.Sprintf("%s cannot be set: %s. %s", about, p.why, cmp.Or(p.instead, "Remove it."))
		}
	}
	return ""
}

// listItemProblem returns why the list in field cannot have item, or "".
func listItemProblem(field, item string) string {
	const optional = "io.containerd.nri.* io.containerd.tracing.* io.containerd.internal.v1.tracing io.containerd.internal.v1.opt " +
		"io.containerd.image-verifier.* io.containerd.*.erofs io.containerd.snapshotter.v1.[^o]*"
	switch {
	case field == "tlsCipherSuites":
		return cipherSuite(item)
	case strings.EqualFold(field, "disabled_plugins") && !matches(optional, item):
		return "the kubelet or Slipway needs that plugin"
	}
	return ""
}

// FieldName returns path as a user reads it: names separated by dots, and in quotes if they have dots themselves.
func FieldName(path []string) string {
	names := slices.Clone(path)
	for i, name := range names {
		if strings.ContainsAny(name, ". ") || name == "" {
			names[i] = strconv.Quote(name)
		}
	}
	return strings.Join(names, ".")
}

// Leaves yields the path and the value of each field in config that is not a map, sorted by path.
func Leaves(config map[string]any) iter.Seq2[[]string, any] {
	return func(yield func([]string, any) bool) {
		for _, name := range slices.Sorted(maps.Keys(config)) {
			inner, isMap := config[name].(map[string]any)
			if !isMap && !yield([]string{name}, config[name]) {
				return
			}
			for path, value := range Leaves(inner) {
				if !yield(append([]string{name}, path...), value) {
					return
				}
			}
		}
	}
}
