package components

import (
	"sort"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
)

// KubeletMaySetLabel reports whether a kubelet may set the label with this key on its own Node when it registers. It returns
// false for the domains kubernetes.io and k8s.io, which Slipway sets through the API because of NodeRestriction.
func KubeletMaySetLabel(key string) bool {
	domain, _, ok := strings.Cut(key, "/")
	return !ok || !strings.HasSuffix(domain, "kubernetes.io") && !strings.HasSuffix(domain, "k8s.io")
}

// selfLabels are those of n that its kubelet gives itself.
func selfLabels(n config.Node) string {
	var pairs []string
	for k, v := range n.Labels {
		if KubeletMaySetLabel(k) {
			pairs = append(pairs, k+"="+v)
		}
	}
	sort.Strings(pairs)
	return strings.Join(pairs, ",")
}

// Taints returns the taints that the cluster file declares for n. If the file does not set any, a control plane in a
// cluster with workers gets the usual NoSchedule taint.
func (in *Input) Taints(n config.Node) []corev1.Taint {
	if n.Taints == nil && n.Role == config.ControlPlane && len(in.Cluster.Workers()) > 0 {
		return []corev1.Taint{{Key: layout.ControlPlaneRole, Effect: corev1.TaintEffectNoSchedule}}
	}
	var out []corev1.Taint
	for _, t := range n.Taints {
		out = append(out, corev1.Taint{Key: t.Key, Value: t.Value, Effect: corev1.TaintEffect(t.Effect)})
	}
	return out
}
