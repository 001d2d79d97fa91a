package kubeadm

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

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
		r.cluster.Network.Plugin = config.None
		r.tell("the pod network is %s: it stays as it is, and is yours to look after", other)
		return
	}
	r.cluster.Network.Plugin, r.cluster.Network.Backend = config.Flannel, backend
	d := FlannelDaemonSet(r.daemons)
	r.tell("flannel: Slipway's own DaemonSet kube-system/flannel takes the place of %s/%s, over the same device and with the same ranges", d.Namespace, d.Name)
	for _, c := range d.Spec.Template.Spec.Containers {
		for _, f := range effective.ParseFlags(slices.Concat(c.Command, c.Args)) {
			usual := f.Value == "true" && (f.Name == "ip-masq" || f.Name == "kube-subnet-mgr")
			if c.Name == "kube-flannel" && !usual || strings.HasPrefix(f.Name, "iface") || f.Name == "public-ip" {
				r.lose("", "flannel.--"+f.Name, "Slipway's flannel uses each node's address, and takes no flags",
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
