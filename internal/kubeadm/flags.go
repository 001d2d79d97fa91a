package kubeadm

import (
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/kubeflags"
)

// hasKubeVIP reports whether the pod moves an address between the control planes.
func hasKubeVIP(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return strings.Contains(c.Image, "kube-vip") })
}

// defaultFlags returns the flags that kubeadm sets by default on component. Slipway sets its own values for them.
func defaultFlags(component string) []string {
	shared := []string{"kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig", "bind-address", "leader-elect", "client-ca-file", "requestheader-client-ca-file", "profiling"}
	switch component {
	case layout.APIServer:
		return append(shared, "advertise-address", "allow-privileged", "enable-bootstrap-token-auth", "etcd-cafile", "etcd-certfile", "etcd-keyfile",
			"kubelet-client-certificate", "kubelet-client-key", "kubelet-preferred-address-types", "proxy-client-cert-file", "proxy-client-key-file",
			"requestheader-allowed-names", "requestheader-extra-headers-prefix", "requestheader-group-headers", "requestheader-username-headers",
			"tls-cert-file", "tls-private-key-file", "service-cluster-ip-range", "kubelet-certificate-authority")
	case layout.ControllerManager:
		return append(shared, "allocate-node-cidrs", "cluster-cidr", "cluster-name", "cluster-signing-cert-file", "cluster-signing-key-file",
			"root-ca-file", "service-account-private-key-file", "service-cluster-ip-range", "use-service-account-credentials")
	case "etcd":
		return []string{"advertise-client-urls", "cert-file", "client-cert-auth", "initial-advertise-peer-urls", "initial-cluster", "initial-cluster-state",
			"key-file", "listen-client-urls", "listen-metrics-urls", "listen-peer-urls", "peer-cert-file", "peer-client-cert-auth", "peer-key-file",
			"peer-trusted-ca-file", "snapshot-count", "trusted-ca-file", "feature-gates", "experimental-initial-corrupt-check", "watch-progress-notify-interval",
			"experimental-watch-progress-notify-interval"}
	}
	return shared
}

// essentialFlags returns the flags that a takeover must keep, because they affect stored data or access control. A
// trailing * matches any suffix.
func essentialFlags() []string {
	return []string{"encryption-provider-config*", "etcd-prefix", "storage-backend", "feature-gates", "runtime-config", "authentication-*", "authorization-*", "token-auth-file",
		"admission-control-config-file", "disable-admission-plugins", "service-account-*", "cloud-*", "cluster-signing-*", "config", "tracing-config-file", "egress-selector-config-file", "peer-*", "auth-token", "auto-tls"}
}

// flags looks at the control planes' pods as they run: what was set in kubeadm's configuration and what somebody wrote
// into a manifest by hand is all there.
func (r *reading) flags() {
	if r.config.Etcd.External != nil {
		r.refuse("Slipway's etcd runs on the control planes: move it there first", "its etcd is external, at %s", strings.Join(r.config.Etcd.External.Endpoints, ", "))
	}
	for _, p := range r.system {
		component := p.Labels["component"]
		if p.Labels["tier"] != "control-plane" || !slices.Contains([]string{"etcd", layout.APIServer, layout.ControllerManager, layout.Scheduler}, component) {
			continue
		}
		login := loginFlags{}
		for _, c := range p.Spec.Containers {
			for _, word := range append(slices.Clone(c.Command), c.Args...) {
				if name, value, ok := strings.Cut(strings.TrimPrefix(word, "--"), "="); strings.HasPrefix(word, "--") {
					if !ok {
						value = "true"
					}
					if option, ok := strings.CutPrefix(name, "oidc-"); ok && component == layout.APIServer {
						login[option] = append(login[option], value)
						continue
					}
					r.flag(component, p.Spec.NodeName, name, value)
				}
			}
			for _, e := range c.Env {
				r.tell("%s: the variable %s of the environment is not set by Slipway", component, e.Name)
			}
		}
		if component == layout.APIServer {
			r.login(p.Spec.NodeName, login)
		}
	}
}

// flag judges one flag. Those whose value matters come first.
func (r *reading) flag(component, node, name, value string) {
	expect := func(want string) {
		if value != want {
			r.refuse("set it back, as kubeadm does by itself", "%s has --%s=%s, and Slipway's has %s", component, name, value, want)
		}
	}
	switch component + " " + name {
	case "kube-apiserver secure-port":
		expect(strconv.Itoa(layout.APIServerPort))
	case "kube-apiserver etcd-servers":
		expect("https://" + layout.Loopback(layout.EtcdClientPort))
	case "kube-apiserver authorization-mode":
		expect("Node,RBAC")
	case "kube-apiserver enable-admission-plugins":
		const own = "NodeRestriction"
		plugins := strings.Split(value, ",")
		if !slices.Contains(plugins, own) {
			r.tell("%s: the admission plugin %s becomes on", component, own)
		}
		if more := slices.DeleteFunc(plugins, func(plugin string) bool { return plugin == own || plugin == "" }); len(more) > 0 {
			r.keep(component, name, strings.Join(more, ","))
		}
	case "kube-apiserver service-account-issuer":
		expect(r.cluster.ServiceAccountIssuer())
	case "kube-apiserver service-account-key-file":
		expect(layout.PKI + "/sa.pub")
	case "kube-apiserver service-account-signing-key-file":
		expect(layout.PKI + "/sa.key")
	case "kube-apiserver service-node-port-range":
		r.cluster.Network.NodePorts = value
	case "kube-controller-manager cluster-cidr":
		if r.config.Networking.PodSubnet == "" && value != "" { // new nodes would get no ranges any more
			r.refuse("write it as networking.podSubnet into the ConfigMap kube-system/"+ConfigName, "%s has --%s=%s, but the cluster has no podSubnet", component, name, value)
		}
	case "kube-controller-manager controllers":
		expect("*,bootstrapsigner,tokencleaner")
	case "kube-controller-manager node-cidr-mask-size", "kube-controller-manager node-cidr-mask-size-ipv4":
		expect("24")
	case "etcd name":
		expect(node)
	case "etcd data-dir":
		expect(layout.Etcd)
	case "etcd quota-backend-bytes":
		r.quota(value)
	default:
		r.otherFlag(component, name, value)
	}
}

func (r *reading) otherFlag(component, name, value string) {
	matches := func(pattern string) bool {
		rest, open := strings.CutSuffix(pattern, "*")
		return name == pattern || open && strings.HasPrefix(name, rest)
	}
	switch {
	case slices.Contains(defaultFlags(component), name):
	case slices.ContainsFunc(essentialFlags(), matches):
		r.keep(component, name, value)
	default:
		r.tell("%s: --%s=%s is not set by Slipway", component, name, value)
	}
}

// keep makes a flag part of the file, where it can be.
func (r *reading) keep(component, name, value string) {
	if refusal := kubeflags.Refusal(component, name, value); refusal != "" {
		r.refuse("undo it in the cluster first, where that can be. "+refusal, "%s has --%s=%s, without which the cluster would not be the same", component, name, value)
		return
	}
	if r.cluster.Flags == nil {
		r.cluster.Flags = map[string]map[string]string{}
	}
	if r.cluster.Flags[component] == nil {
		r.cluster.Flags[component] = map[string]string{}
	}
	if other, set := r.cluster.Flags[component][name]; set && other != value {
		r.refuse("set the same on all control planes", "%s has --%s=%s on one control plane, and %s on another", component, name, other, value)
	}
	r.cluster.Flags[component][name] = value
}

func (r *reading) quota(value string) {
	n, err := strconv.ParseInt(value, 10, 64)
	if gib := n >> 30; err == nil && gib<<30 == n && gib >= 2 && gib <= 8 {
		r.cluster.Etcd.QuotaBytes = n
		return
	}
	r.tell("etcd: --quota-backend-bytes=%s becomes 8 GiB: a quota is of 2 to 8 whole GiB", value)
}
