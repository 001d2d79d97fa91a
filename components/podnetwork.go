package components

import (
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// network returns the objects of the pod network, which has one pod on each node.
func (in *Input) network() ([]runtime.Object, error) {
	n := in.Cluster.Network
	if !n.HasOwnPlugin() {
		return nil, nil
	}
	conf, err := json.MarshalIndent(podNetworkConfig(n), "", "  ")
	if err != nil {
		return nil, err
	}
	data := map[string]string{"net-conf.json": string(conf)}
	// Straight to the shared endpoint: waiting for kube-proxy and its Service address would make
	// every new node slower.
	host, port := in.endpointEnv()
	pod := corev1.PodSpec{
		ServiceAccountName: "slipway-network",
		Containers: []corev1.Container{{
			Name: "slipway-network", Image: in.ref("slipway-network"), ImagePullPolicy: corev1.PullNever,
			Command: []string{"/usr/local/bin/slipway-network", "--net-conf=/etc/slipway-network/net-conf.json", "--node-name=$(NODE_NAME)", "--node-ip=$(NODE_IP)",
				fmt.Sprintf("--healthz=127.0.0.1:%d", layout.PodNetworkHealthPort)},
			Env: append([]corev1.EnvVar{
				fieldEnv("NODE_NAME", "spec.nodeName"), fieldEnv("NODE_IP", "status.hostIP"),
				host, port,
			}, frequentPings...),
			// Ready once pods of the node can start, so that a rolling update waits for one node before it takes the next.
			LivenessProbe:   probe(httpGet(corev1.URISchemeHTTP, "127.0.0.1", layout.PodNetworkHealthPort, "/healthz"), 10, 6),
			ReadinessProbe:  probe(httpGet(corev1.URISchemeHTTP, "127.0.0.1", layout.PodNetworkHealthPort, "/readyz"), 1, 3),
			Resources:       requests("50m", "50Mi"),
			SecurityContext: &corev1.SecurityContext{Privileged: ptr.To(true)},
			VolumeMounts: []corev1.VolumeMount{
				{Name: "config", MountPath: "/etc/slipway-network"},
				{Name: "cni", MountPath: layout.PodNetworks},
				// Running pods follow a change of the MTU.
				{Name: "netns", MountPath: "/run/netns", MountPropagation: ptr.To(corev1.MountPropagationHostToContainer)},
				{Name: "run", MountPath: "/run/flannel"},
				{Name: "xtables-lock", MountPath: "/run/xtables.lock"},
				// slipway-network calls portmap again for running pods, and installs its own plugin.
				{Name: "cni-plugins", MountPath: layout.CNIPlugins},
				{Name: "cni-results", MountPath: "/var/lib/cni", ReadOnly: true},
			},
		}},
		Volumes: []corev1.Volume{
			configVolume("config", "slipway-network"),
			hostPath("cni", layout.PodNetworks, corev1.HostPathDirectoryOrCreate),
			hostPath("netns", "/run/netns", corev1.HostPathDirectoryOrCreate),
			hostPath("run", "/run/flannel", corev1.HostPathDirectoryOrCreate),
			hostPath("xtables-lock", "/run/xtables.lock", corev1.HostPathFileOrCreate),
			hostPath("cni-plugins", layout.CNIPlugins, corev1.HostPathDirectoryOrCreate),
			hostPath("cni-results", "/var/lib/cni", corev1.HostPathDirectoryOrCreate),
		},
	}
	role := clusterRole("slipway-network",
		rule("", []string{"nodes"}, "get", "list", "watch"),
		// Leases are annotations, written through the status.
		rule("", []string{"nodes/status"}, "patch"),
	)
	in.enforcePolicies(&pod, role)
	if n.MTU != 0 {
		pod.Containers[0].Command = append(pod.Containers[0].Command, fmt.Sprintf("--mtu=%d", n.MTU))
	}
	return append(confinePodNetwork().objects(),
		serviceAccount("slipway-network"),
		role,
		bind("slipway-network", "slipway-network", account("slipway-network")),
		configMap("slipway-network", data),
		daemonSet("slipway-network", map[string]string{"k8s-app": "slipway-network"}, pod, in.inputsOf("slipway-network", data)),
	), nil
}

// podNetworkConfig returns the fields of net-conf.json.
func podNetworkConfig(n config.Network) map[string]any {
	fields := map[string]any{"EnableNFTables": n.Proxy == "nftables", "Backend": map[string]any{"Type": n.Backend}}
	for _, pods := range n.PodRanges() {
		if pods.Addr().Is4() {
			fields["Network"] = pods
		} else {
			fields["IPv6Network"] = pods
		}
	}
	if routed := n.RoutedRanges(); len(routed) > 0 {
		fields["NoMasquerade"] = routed
	}
	return fields
}

const (
	// PolicyDaemonSet is the name of the DaemonSet in kube-system whose pods can enforce NetworkPolicies.
	PolicyDaemonSet = "slipway-network"
	// PolicyFlag is in the command of [PolicyDaemonSet] if NetworkPolicies are enforced.
	PolicyFlag = "--network-policies"
)

// enforcePolicies gives slipway-network's pod and role what the enforcer of NetworkPolicies needs, unless the file turns it off.
func (in *Input) enforcePolicies(pod *corev1.PodSpec, role *rbacv1.ClusterRole) {
	if !in.Cluster.Network.EnforcesPolicies() {
		return
	}
	c := &pod.Containers[0]
	c.Command = append(c.Command, PolicyFlag)
	role.Rules = append(role.Rules,
		rule("", []string{"pods"}, "get", "list", "watch"),
		rule("", []string{"namespaces"}, "list", "watch"),
		rule("networking.k8s.io", []string{"networkpolicies"}, "list", "watch"),
	)
}

// NetworkMark is the content of the file [layout.Network], which records that the user provides the pod network.
// Without that file, the cluster has slipway-network and kube-proxy.
type NetworkMark struct {
	Plugin  string `json:"plugin"`
	NoProxy bool   `json:"noProxy,omitempty"`
}

// networkMark lets control planes tell that the pod network is the user's, if the state directory is lost.
func (in *Input) networkMark(n config.Node) ([]node.Resource, error) {
	network := in.Cluster.Network
	if network.HasOwnPlugin() || n.Role != config.ControlPlane {
		return nil, nil
	}
	text, err := json.Marshal(NetworkMark{Plugin: network.Plugin, NoProxy: !network.HasProxy()})
	return []node.Resource{textFile(layout.Network, 0o644, append(text, '\n'))}, err
}
