package kubeadm

import (
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/config"
)

func (r *reading) readProxy() {
	i := slices.IndexFunc(r.daemons, func(d appsv1.DaemonSet) bool { return d.Namespace == metav1.NamespaceSystem && d.Name == proxyName })
	switch {
	case i < 0: // its ConfigMap is often left behind
		r.cluster.Network.Proxy = config.None
		return
	case r.daemons[i].Status.ObservedGeneration > 0 && r.daemons[i].Status.DesiredNumberScheduled == 0: // as Calico's manual turns it off
		r.cluster.Network.Proxy = config.None
		r.tell("kube-proxy runs on no node, and stays off: slipway status reports its DaemonSet until you delete it")
		return
	case len(r.proxy) == 0:
		r.refuse("bring it back with kubeadm init phase addon kube-proxy", "kube-proxy runs without its ConfigMap kube-system/kube-proxy")
		return
	}
	r.cluster.Network.Proxy = "iptables"
	if mode, ok := r.proxy["mode"].(string); ok && mode != "" {
		r.cluster.Network.Proxy = mode
	}
	said := []string{"apiVersion", "kind", "mode", "bindAddress", "bindAddressHardFail", "clientConnection", "clusterCIDR", "configSyncPeriod", "conntrack", "healthzBindAddress",
		"metricsBindAddress", "hostnameOverride", "nodePortAddresses"}
	for _, key := range slices.Sorted(maps.Keys(r.proxy)) {
		if value := r.proxy[key]; !slices.Contains(said, key) && !empty(value) {
			r.tell("kube-proxy: %s: %s is not set by Slipway", key, shown(value))
		}
	}
	if addresses := r.proxy["nodePortAddresses"]; !empty(addresses) {
		r.refuse("undo it: node ports then answer on every address of the machines", "kube-proxy has nodePortAddresses: %s", shown(addresses))
	}
}
