package kubeadm

import (
	"maps"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// addons checks that Slipway can adopt the Deployments of CoreDNS and metrics-server: they must have Slipway's
// selectors.
func (r *reading) addons() {
	for _, d := range r.deployments {
		label, ours := map[string]string{dnsName: "kube-dns", "metrics-server": "metrics-server"}[d.Name]
		switch {
		case !ours || d.Name == dnsName && d.Namespace != metav1.NamespaceSystem:
		case d.Namespace != metav1.NamespaceSystem:
			r.refuse("uninstall it: Slipway brings its own", "metrics-server runs in the namespace %s", d.Namespace)
		case !selects(d, label):
			r.refuse("uninstall it, by the means that it was installed by: Slipway brings its own", "the Deployment kube-system/%s chooses its pods by other labels than k8s-app=%s, which cannot be changed", d.Name, label)
		}
	}
	r.dns()
}

func selects(d appsv1.Deployment, app string) bool {
	s := d.Spec.Selector
	return s != nil && len(s.MatchExpressions) == 0 && maps.Equal(s.MatchLabels, map[string]string{"k8s-app": app})
}
