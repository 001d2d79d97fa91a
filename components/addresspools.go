package components

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// MetalLBNamespace is the namespace in which MetalLB runs. It differs from upstream's, so that it is not mistaken for
// a manual installation.
const MetalLBNamespace = "slipway-addresses"

// pools are those that this cluster may use. A copy leaves the addresses to the original.
func (in *Input) pools() []config.AddressPool {
	if in.Copy {
		return nil
	}
	return in.Cluster.AddressPools
}

// copyMark is on control planes of a restored cluster as long as the original may still run. Whoever applies learns it from there.
func (in *Input) copyMark(n config.Node) ([]node.Resource, error) {
	if !in.Copy || n.Role != config.ControlPlane {
		return nil, nil
	}
	return []node.Resource{textFile(layout.Copy, 0o644, []byte("This cluster was restored from an archive, and the original may still run. So it gives Services no addresses, and uses no BMC.\n"+
		"If it has taken the original's place for good: slipway apply --replaces-original\n"))}, nil
}

// addresses gives Services of type LoadBalancer addresses that clients outside of the cluster reach. MetalLB runs only where there is a pool.
func (in *Input) addresses() ([]runtime.Object, error) {
	if len(in.pools()) == 0 {
		return nil, nil
	}
	kinds, err := in.bundledCRDs()
	if err != nil {
		return nil, err
	}
	settings, err := speakerSettings()
	if err != nil {
		return nil, err
	}
	config := configMap(speaker, settings)
	config.Namespace = MetalLBNamespace
	out := append([]runtime.Object{&corev1.Namespace{TypeMeta: typeMeta("v1", "Namespace"), ObjectMeta: meta("", MetalLBNamespace, map[string]string{
		"pod-security.kubernetes.io/enforce": "privileged", // speakers use the machine's network
	})}}, kinds...)
	out = append(append(out, metallbAccess()...), config, in.metallbController(), in.metallbSpeaker(settings))
	for _, p := range in.pools() {
		var ranges []any
		for _, r := range p.Ranges {
			ranges = append(ranges, r.String())
		}
		pool := object("metallb.io/v1beta1", "IPAddressPool", MetalLBNamespace, p.Name)
		pool.Object["spec"] = map[string]any{"addresses": ranges}
		out = append(out, pool, announcement(p))
	}
	return append(out, in.routers()...), nil
}

// MetalLBWorkloads returns references to MetalLB's Deployment and DaemonSet. They have only a kind, a namespace and a
// name.
func MetalLBWorkloads() []*unstructured.Unstructured {
	return []*unstructured.Unstructured{object("apps/v1", "Deployment", MetalLBNamespace, metallb), object("apps/v1", "DaemonSet", MetalLBNamespace, speaker)}
}

// retiredAddresses are pools that left the file. MetalLB goes with the last one.
func (in *Input) retiredAddresses() []*unstructured.Unstructured {
	if len(in.pools()) > 0 {
		return in.retiredPools()
	}
	// The pools would go with the namespace. They are listed so that a plan names them.
	out := append(in.retiredPools(), object("v1", "Namespace", "", MetalLBNamespace))
	for _, name := range []string{metallb, speaker} {
		out = append(out, object("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "", "slipway:"+name), object("rbac.authorization.k8s.io/v1", "ClusterRole", "", "slipway:"+name))
	}
	return append(out, namedCRDs()...)
}
