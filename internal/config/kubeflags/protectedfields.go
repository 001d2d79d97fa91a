package kubeflags

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
)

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
