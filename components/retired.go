package components

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// RetiredObjects returns references to the objects that an apply deletes from the API: those of [InsecureObjects], and those of
// add-ons that the cluster file turns off. A reference without a name stands for all of Slipway's objects of that kind,
// except those that it lists.
func (in *Input) RetiredObjects() []*unstructured.Unstructured {
	return slices.Concat(InsecureObjects(), in.retiredVolumes(), in.retiredAddresses(), in.retiredMetrics(), in.retiredRuntimes(), in.retiredCloud(),
		in.retiredAddons())
}

// InsecureObjects returns references to objects of kubeadm that weaken the cluster's security and must be deleted.
func InsecureObjects() []*unstructured.Unstructured {
	return []*unstructured.Unstructured{
		// With it Kubernetes itself gives whoever has a token the identity of any node.
		object("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "", "kubeadm:node-autoapprove-bootstrap"),
		// With it Kubernetes lets whoever has a node's certificate renew it for ever, whether there is such a Node or not.
		object("rbac.authorization.k8s.io/v1", "ClusterRoleBinding", "", "kubeadm:node-autoapprove-certificate-rotation"),
	}
}

// allBut lets o, which has no name, stand for all that Slipway has made of its kind, except for those with names. Only the API knows what there is.
func allBut(o *unstructured.Unstructured, names []any) *unstructured.Unstructured {
	o.Object["except"] = names
	return o
}

func object(version, kind, namespace, name string) *unstructured.Unstructured {
	o := new(unstructured.Unstructured)
	o.SetAPIVersion(version)
	o.SetKind(kind)
	o.SetNamespace(namespace)
	o.SetName(name)
	return o
}
