package kubeadm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

// others are pod networks that Slipway does not run, by words in the names of their DaemonSets.
func others() map[string]string {
	return map[string]string{"calico": "Calico", "canal": "Canal", "cilium": "Cilium", "weave": "Weave Net", "kube-router": "kube-router", "antrea": "Antrea",
		"ovn": "OVN-Kubernetes", "kindnet": "kindnet", "aws-node": "the AWS VPC network", "multus": "Multus"}
}

// podNetwork takes over a flannel that Slipway's can take the place of. Any other network stays as it is.
func (r *reading) podNetwork() {
	backend, other := r.flannelBackend()
	if other != "" {
		r.cluster.Network.Plugin = config.Off
		r.tell("the pod network is %s: it stays as it is, and is yours to look after", other)
		return
	}
	r.cluster.Network.Plugin, r.cluster.Network.Backend = config.OwnPlugin, backend
	d := FlannelDaemonSet(r.daemons)
	r.tell("flannel: Slipway's own DaemonSet kube-system/slipway-network takes the place of %s/%s, over the same device and with the same ranges", d.Namespace, d.Name)
	for _, c := range d.Spec.Template.Spec.Containers {
		for _, f := range effective.ParseFlags(slices.Concat(c.Command, c.Args)) {
			usual := f.Value == "true" && (f.Name == "ip-masq" || f.Name == "kube-subnet-mgr") || f.Name == "healthz-port"
			if c.Name == "kube-flannel" && !usual || strings.HasPrefix(f.Name, "iface") || f.Name == "public-ip" {
				r.lose("", "flannel.--"+f.Name, "slipway-network uses each node's address, and takes no flags",
					"it is %s", showFlag(f.Name, f.Value))
			}
		}
	}
	// flannel enforces no policies, unless its pod has a second container for that.
	r.cluster.Network.IgnorePolicies = r.policies && len(d.Spec.Template.Spec.Containers) < 2
	if r.cluster.Network.IgnorePolicies && r.file().Network.EnforcesPolicies() {
		r.lose("", "network.policies", "keep that with network { policies = false }",
			"the cluster's NetworkPolicies have no effect, and would be enforced")
	}
	if r.file().Network.EnforcesPolicies() {
		r.tell("pods can send only from their own addresses, unless you write network { policies = false }")
	}
}

// flannelBackend is the backend of a flannel like Slipway's. If the network is any other, other says which.
func (r *reading) flannelBackend() (backend, other string) {
	for _, d := range r.daemons {
		for _, word := range slices.Sorted(maps.Keys(others())) {
			if strings.Contains(d.Name, word) {
				return "", fmt.Sprintf("%s (DaemonSet %s/%s)", others()[word], d.Namespace, d.Name)
			}
		}
	}
	if FlannelDaemonSet(r.daemons) == nil {
		return "", "one that Slipway does not know"
	}
	var conf struct {
		Network     netip.Prefix   `json:"Network"`
		EnableIPv6  bool           `json:"EnableIPv6"`
		Backend     map[string]any `json:"Backend"`
		IPv6Network string         `json:"IPv6Network"`
	}
	if err := json.Unmarshal([]byte(r.flannelConf), &conf); err != nil {
		return "", fmt.Sprintf("flannel, whose ConfigMap kube-flannel-cfg cannot be read (%v)", err)
	}
	backend, _ = conf.Backend["Type"].(string)
	switch n := r.cluster.Network; {
	case !n.HasProxy():
		return "", "flannel without kube-proxy"
	case n.HasIPv6() || conf.EnableIPv6 || conf.IPv6Network != "": // Slipway's accepts no random tunnel MACs in IPv6
		return "", "flannel with IPv6"
	case !n.Pods.IsValid() || conf.Network.Masked() != n.Pods:
		return "", "flannel with another range than the podSubnet"
	case backend != "vxlan" && backend != "host-gw":
		return "", fmt.Sprintf("flannel with the backend %q", backend)
	}
	return backend, unusualBackend(conf.Backend)
}

// unusualBackend describes a flannel that nodes with Slipway's agent could not speak with; "" if they could.
func unusualBackend(backend map[string]any) string {
	usual := map[string]float64{"VNI": 1, "Port": layout.VXLANPort}
	for _, key := range slices.Sorted(maps.Keys(backend)) {
		value := backend[key]
		if n, isNumber := value.(float64); key == "Type" || effective.IsZero(value) || isNumber && n == usual[key] {
			continue
		}
		return fmt.Sprintf("flannel with %s %s", key, show(key, value))
	}
	return ""
}

// ranges sets the DNS domain and the ranges of pods and Services. With dual-stack, every node needs two addresses.
func (r *reading) ranges() {
	from, to := r.config.Networking, &r.cluster.Network
	to.DNS = cmp.Or(from.DNSDomain, "cluster.local")
	if from.PodSubnet != "" { // many networks have ranges of their own
		to.Pods, to.SecondaryPods = r.parseRanges("podSubnet", from.PodSubnet)
	}
	to.Services, to.SecondaryServices = r.parseRanges("serviceSubnet", from.ServiceSubnet)
	if to.Pods.IsValid() && to.Services.IsValid() && to.SecondaryPods.IsValid() != to.SecondaryServices.IsValid() {
		r.refuse(newCluster, "only one of its podSubnet and serviceSubnet is of two families")
		return
	}
	for i, n := range r.cluster.Nodes {
		if !to.IsDualStack() {
			r.cluster.Nodes[i].SecondaryAddress = netip.Addr{}
		} else if !n.SecondaryAddress.IsValid() {
			r.add(n.Name, Finding{What: "the cluster is dual-stack, and the Node has an InternalIP of only one family", Refused: true,
				Remedy: "give its kubelet both addresses: add --node-ip=FIRST,SECOND to /var/lib/kubelet/kubeadm-flags.env, and restart it"})
		}
	}
}

const newCluster = "make a cluster with Slipway and move the workloads: the ranges of a cluster cannot be changed"

// parseRanges parses the named field of kubeadm's configuration, which has one range, or two with a comma between them.
func (r *reading) parseRanges(name, text string) (primary, secondary netip.Prefix) {
	if text == "" {
		r.refuse(newCluster, "it has no %s", name)
		return primary, secondary
	}
	var ranges [2]netip.Prefix
	for i, item := range strings.SplitN(text, ",", len(ranges)) {
		p, err := netip.ParsePrefix(strings.TrimSpace(item))
		if err != nil {
			r.refuse("see the ConfigMap kube-system/kubeadm-config", "its %s is %q, which is no range", name, text)
			return primary, secondary
		}
		ranges[i] = p.Masked()
	}
	return ranges[0], ranges[1]
}

func (f *Observed) proxyDaemonSet() *appsv1.DaemonSet {
	for i, d := range f.daemons {
		if d.Namespace == metav1.NamespaceSystem && d.Name == proxyName {
			return &f.daemons[i]
		}
	}
	return nil
}

// readProxy sets the mode of kube-proxy.
func (r *reading) readProxy() {
	r.cluster.Network.Proxy = config.Off
	switch d := r.proxyDaemonSet(); {
	case d == nil: // its ConfigMap is often left behind
	case d.Status.ObservedGeneration > 0 && d.Status.DesiredNumberScheduled == 0: // as Calico's manual turns it off
		r.tell("kube-proxy runs on no node, and stays off: `slipway status` reports its DaemonSet until you delete it")
	case len(r.proxy) == 0:
		r.refuse("bring it back with kubeadm init phase addon kube-proxy",
			"kube-proxy runs without its ConfigMap kube-system/kube-proxy")
	default:
		r.cluster.Network.Proxy = effective.ProxySchema().Resolve(r.proxy).Text("mode")
	}
}

// compareProxy compares kube-proxy's configuration with Slipway's, and its DaemonSet with kubeadm's.
func (r *reading) compareProxy() {
	in := r.target()
	if in == nil || !r.cluster.Network.HasProxy() {
		return
	}
	if !in.Cluster.Network.HasProxy() {
		r.lose("", proxyName, fmt.Sprintf("keep it with network { proxy = %q }", r.cluster.Network.Proxy), "it runs")
		return
	}
	rendered, err := in.KubeProxyConfig()
	if err != nil {
		r.refuse(`correct the block component "kube-proxy"`, "kube-proxy cannot be compared: %v", err)
		return
	}
	schema, keep := effective.ProxySchema(), effective.Fields{}
	for _, d := range differences("", proxyName, schema, schema.Resolve(r.proxy), schema.Resolve(rendered)) {
		if d.path == "bindAddress" && d.is == "::" { // as with 0.0.0.0, kube-proxy uses the addresses of its Node
			continue
		}
		r.compareField(d, keep)
	}
	if len(keep) > 0 {
		r.cluster.KubeProxy = config.Overlays{{Config: keep.Tree()}}
	}
	r.comparePod("", proxyName, "Slipway's pod takes the place of this one", r.proxyDaemonSet().Spec.Template)
}
