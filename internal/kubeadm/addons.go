package kubeadm

import (
	"maps"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const metricsServerName = "metrics-server"

// addons decides whether CoreDNS and metrics-server become Slipway's. One that would lose a setting stays the user's.
func (r *reading) addons() {
	if d := r.deployment(metricsServerName); d != nil {
		const off = "metrics_server { enabled = false }"
		if r.cluster.NoMetricsServer = true; r.file().NoMetricsServer {
			r.tell("metrics-server stays as it is, and is yours to look after")
		} else if r.isAdoptable(d, metricsServerName, off) {
			r.lose("", metricsServerName, "keep it with "+off, "Slipway's takes the place of yours, with other settings")
		}
	}
	if r.given != nil && r.given.NoCoreDNS {
		r.tell("the cluster's DNS is not as kubeadm makes it. It stays as it is, and is yours to look after. " +
			"Without dns { enabled = false }, plan lists what Slipway's CoreDNS would change")
		return
	}
	before := len(r.findings)
	switch d := r.deployment(dnsName); {
	case d == nil:
		r.lose("", dnsName, keepDNS, "the cluster has no Deployment coredns, and would get Slipway's")
	case r.isAdoptable(d, "kube-dns", "dns { enabled = false }"):
		r.compareCorefile()
		r.comparePod("", dnsName, keepDNS, d.Spec.Template)
		if n := d.Spec.Replicas; n != nil && *n != 2 {
			r.lose("", "coredns.replicas", keepDNS, "there are %d, and Slipway chooses the number", *n)
		}
		if r.dnsAddress != r.cluster.Network.DNSAddress().String() {
			r.lose("", "coredns.service", keepDNS, "its Service is not kube-system/kube-dns at %s", r.cluster.Network.DNSAddress())
		}
	}
	if len(r.findings) > before {
		r.cluster.NoCoreDNS, r.cluster.Forwards = true, nil
	}
}

const keepDNS = "dns { enabled = false } leaves the cluster's DNS as it is"

// deployment returns the Deployment with that name, preferably of kube-system, or nil if there is none.
func (r *reading) deployment(name string) (found *appsv1.Deployment) {
	for i, d := range r.deployments {
		if d.Name == name && (d.Namespace == metav1.NamespaceSystem || found == nil && name != dnsName) {
			found = &r.deployments[i]
		}
	}
	return found
}

// isAdoptable reports whether Slipway's Deployment can take the place of d, and otherwise records a loss or a refusal.
// off is the block that leaves d alone.
func (r *reading) isAdoptable(d *appsv1.Deployment, app, off string) bool {
	s := d.Spec.Selector
	if d.Namespace == metav1.NamespaceSystem && s != nil && len(s.MatchExpressions) == 0 &&
		maps.Equal(s.MatchLabels, map[string]string{"k8s-app": app}) {
		return true
	}
	r.refuse("write "+off+", or uninstall it", "the Deployment %s/%s cannot become Slipway's, which is in kube-system "+
		"and chooses its pods by k8s-app=%s", d.Namespace, d.Name, app)
	return false
}
