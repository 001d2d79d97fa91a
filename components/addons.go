package components

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// onlyOwnField marks a retired object that is deleted only if Slipway has applied it. The user may install a
// replacement with the same name.
const onlyOwnField = "onlyOwn"

// retiredAddons returns the objects of CoreDNS and metrics-server, if the file turns them off.
func (in *Input) retiredAddons() (out []*unstructured.Unstructured) {
	const rbac, system = "rbac.authorization.k8s.io/v1", metav1.NamespaceSystem
	common := func(name string) {
		out = append(out,
			object("apps/v1", "Deployment", system, name), object("v1", "ServiceAccount", system, name),
			object(rbac, "ClusterRoleBinding", "", "system:"+name), object(rbac, "ClusterRole", "", "system:"+name))
	}
	if in.Cluster.NoCoreDNS {
		common("coredns")
		out = append(out, object("v1", "Service", system, "kube-dns"), object("v1", "ConfigMap", system, "coredns"),
			object("policy/v1", "PodDisruptionBudget", system, "coredns"))
	}
	if in.Cluster.NoMetricsServer {
		common("metrics-server")
		out = append(out, object("v1", "Service", system, "metrics-server"),
			object(rbac, "ClusterRoleBinding", "", "metrics-server:system:auth-delegator"),
			object(rbac, "RoleBinding", system, "metrics-server-auth-reader"),
			object("apiregistration.k8s.io/v1", "APIService", "", "v1beta1.metrics.k8s.io"))
	}
	for _, o := range out {
		o.Object[onlyOwnField] = true
	}
	return out
}
