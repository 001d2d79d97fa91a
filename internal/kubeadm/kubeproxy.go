package kubeadm

import (
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
)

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
	r.cluster.Network.Proxy = config.None
	switch d := r.proxyDaemonSet(); {
	case d == nil: // its ConfigMap is often left behind
	case d.Status.ObservedGeneration > 0 && d.Status.DesiredNumberScheduled == 0: // as Calico's manual turns it off
		r.tell("kube-proxy runs on no node, and stays off: slipway status reports its DaemonSet until you delete it")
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
