package components

import (
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
)

const (
	// PolicyDaemonSet is the name of the DaemonSet in kube-system whose pods can enforce NetworkPolicies.
	PolicyDaemonSet = "flannel"
	// PolicyFlag is in the command of [PolicyDaemonSet] if NetworkPolicies are enforced.
	PolicyFlag = "--network-policies"
)

// enforcePolicies gives flannel's pod and role what the enforcer of NetworkPolicies needs, unless the file turns it off.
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
