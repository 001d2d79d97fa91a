package undelete

import "slices"

// wave returns o's position in the order of creation. Prerequisites come first. Webhooks and quotas, which could reject
// other objects, come last.
func wave(o *Object) int {
	waves := [][]string{
		{definitionKind, namespaceKind, "StorageClass.storage.k8s.io", "PriorityClass.scheduling.k8s.io", "RuntimeClass.node.k8s.io", "IngressClass.networking.k8s.io"},
		{"ServiceAccount", "LimitRange", "NetworkPolicy.networking.k8s.io", "rbac.authorization.k8s.io", volumeKind},
		{"ConfigMap", "Secret", claimKind, "Service"},
		{"Pod", "apps", "batch"},
		nil, // all others. Operators find what belongs to their objects, and make no new passwords
		{"ResourceQuota", "admissionregistration.k8s.io", "apiregistration.k8s.io"},
	}
	if i := slices.IndexFunc(waves, func(w []string) bool { return slices.Contains(w, o.kind()) || slices.Contains(w, o.of.Resource.Group) }); i >= 0 {
		return i
	}
	return len(waves) - 2
}
