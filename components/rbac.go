package components

import (
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

// KubeletClientBinding is the name of the ClusterRoleBinding that authorizes the API servers to call kubelets.
const KubeletClientBinding = "slipway:apiserver-kubelet-client"

// access binds the identities in Slipway's certificates to their roles, and says where the API is.
func (in *Input) access() ([]runtime.Object, error) {
	info, err := in.clusterInfo()
	if err != nil {
		return nil, err
	}
	objects := []runtime.Object{
		bind("kubeadm:cluster-admins", "cluster-admin", rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "Group", Name: "kubeadm:cluster-admins"}),
		bind(KubeletClientBinding, "system:kubelet-api-admin",
			rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "User", Name: "kube-apiserver-kubelet-client"}),
		info,
	}
	if in.Cluster.OIDCDiscovery {
		objects = append(objects, bind(discoveryBinding, "system:service-account-issuer-discovery",
			rbacv1.Subject{APIGroup: rbacv1.GroupName, Kind: "Group", Name: "system:unauthenticated"}))
	}
	return objects, nil
}

// discoveryBinding lets anybody read the public keys of service account tokens.
const discoveryBinding = "slipway:oidc-discovery"

// retiredDiscovery returns [discoveryBinding], unless the file asks for it.
func (in *Input) retiredDiscovery() []*unstructured.Unstructured {
	if in.Cluster.OIDCDiscovery {
		return nil
	}
	return []*unstructured.Unstructured{object("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "", discoveryBinding)}
}

func bind(name, role string, subjects ...rbacv1.Subject) *rbacv1.ClusterRoleBinding {
	return &rbacv1.ClusterRoleBinding{
		TypeMeta: typeMeta("rbac.authorization.k8s.io/v1", "ClusterRoleBinding"), ObjectMeta: meta("", name, nil),
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: role},
		Subjects: subjects,
	}
}

func clusterRole(name string, rules ...rbacv1.PolicyRule) *rbacv1.ClusterRole {
	return &rbacv1.ClusterRole{
		TypeMeta: typeMeta("rbac.authorization.k8s.io/v1", "ClusterRole"), ObjectMeta: meta("", name, nil), Rules: rules,
	}
}

func rule(group string, resources []string, verbs ...string) rbacv1.PolicyRule {
	return rbacv1.PolicyRule{APIGroups: []string{group}, Resources: resources, Verbs: verbs}
}

func serviceAccount(name string) *corev1.ServiceAccount {
	return &corev1.ServiceAccount{TypeMeta: typeMeta("v1", "ServiceAccount"), ObjectMeta: meta(metav1.NamespaceSystem, name, nil)}
}

func account(name string) rbacv1.Subject {
	return rbacv1.Subject{Kind: "ServiceAccount", Namespace: metav1.NamespaceSystem, Name: name}
}

// readable lets subjects read the one object of that kind.
func readable(namespace, name, kind, object string, subjects ...rbacv1.Subject) []runtime.Object {
	return grant(namespace, name, []rbacv1.PolicyRule{ruleOn(kind, object, "get")}, subjects...)
}

// ruleOn is a rule for the one object of that kind.
func ruleOn(kind, object string, verbs ...string) rbacv1.PolicyRule {
	r := rule("", []string{kind}, verbs...)
	r.ResourceNames = []string{object}
	return r
}

// grant gives subjects the rights in rules within a namespace.
func grant(namespace, name string, rules []rbacv1.PolicyRule, subjects ...rbacv1.Subject) []runtime.Object {
	return []runtime.Object{
		&rbacv1.Role{TypeMeta: typeMeta("rbac.authorization.k8s.io/v1", "Role"), ObjectMeta: meta(namespace, name, nil), Rules: rules},
		&rbacv1.RoleBinding{
			TypeMeta: typeMeta("rbac.authorization.k8s.io/v1", "RoleBinding"), ObjectMeta: meta(namespace, name, nil),
			RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: name}, Subjects: subjects,
		},
	}
}
