package manifests

import (
	"slices"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
)

// controllerMayNeed reports whether o may be part of a controller that leaves the manifests and still has finalizers to
// remove. Nothing says which workload that is, so all that leave count. Rights of users and groups never count: a
// tenant can set a finalizer.
func controllerMayNeed(o *unstructured.Unstructured, left []removedObject, declared []usermanifest.Object) bool {
	workloadLeaves := func(namespace string) bool {
		return slices.ContainsFunc(left, func(l removedObject) bool {
			return l.whyKept == "" && kube.IsWorkload(l.Unstructured) && l.GetNamespace() == namespace
		})
	}
	switch o.GroupVersionKind().GroupKind().String() {
	case "ServiceAccount", "ConfigMap", "Secret", "Service", "PersistentVolumeClaim":
		return workloadLeaves(o.GetNamespace())
	case "RoleBinding." + rbacv1.GroupName, "ClusterRoleBinding." + rbacv1.GroupName:
		namespaces, people := subjects(o)
		return !people && slices.ContainsFunc(namespaces, workloadLeaves)
	case "Role." + rbacv1.GroupName, "ClusterRole." + rbacv1.GroupName:
		return slices.ContainsFunc(left, func(l removedObject) bool {
			return binds(l.Unstructured, o) && controllerMayNeed(l.Unstructured, left, declared)
		}) && !slices.ContainsFunc(declared, func(d usermanifest.Object) bool {
			_, people := subjects(d.Unstructured)
			return people && binds(d.Unstructured, o)
		})
	}
	return kube.IsWorkload(o)
}

// subjects returns the namespaces of the ServiceAccounts that a binding names, and whether it names a user or a group.
func subjects(binding *unstructured.Unstructured) (namespaces []string, people bool) {
	list, _ := binding.Object["subjects"].([]any)
	for _, item := range list {
		subject, _ := item.(map[string]any)
		namespace, _ := subject["namespace"].(string)
		if namespace == "" {
			namespace = binding.GetNamespace()
		}
		namespaces, people = append(namespaces, namespace), people || subject["kind"] != rbacv1.ServiceAccountKind
	}
	return namespaces, people
}

// binds reports whether o is a RoleBinding or ClusterRoleBinding that refers to role.
func binds(o, role *unstructured.Unstructured) bool {
	ref, _ := o.Object["roleRef"].(map[string]any)
	return o.GroupVersionKind().Group == rbacv1.GroupName && ref["kind"] == role.GetKind() && ref["name"] == role.GetName() &&
		(role.GetNamespace() == "" || role.GetNamespace() == o.GetNamespace())
}
