package components

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
)

// ManagedObjectFilter returns a function that reports whether Slipway manages an API object or reserves its name. A user's manifest
// must not declare such an object. Only [Input.Cluster] needs to be set.
func (in *Input) ManagedObjectFilter() (func(o *unstructured.Unstructured) bool, error) {
	objects, err := in.Objects()
	if err != nil {
		return nil, err
	}
	if len(in.pools()) > 0 { // in may have no bundle
		objects = append(objects, namedCRDs()...)
	}
	retired := in.RetiredObjects()
	same := func(a, b *unstructured.Unstructured) bool {
		return a.GroupVersionKind().GroupKind() == b.GroupVersionKind().GroupKind() && a.GetName() == b.GetName() &&
			(a.GetNamespace() == b.GetNamespace() || b.GetNamespace() == "") // charts give a namespace even to what is in none
	}
	return func(o *unstructured.Unstructured) bool {
		for _, own := range objects {
			if same(o, own) {
				return true
			}
		}
		for _, own := range retired { // a StorageClass of another provisioner may have the name, and a MetalLB of the user's has kinds of the same names
			if same(o, own) && own.Object[onlyOwnField] == nil && o.Object["provisioner"] == own.Object["provisioner"] && labels.SelectorFromSet(own.GetLabels()).Matches(labels.Set(o.GetLabels())) {
				return true
			}
		}
		return reserved(o)
	}, nil
}

// reserved reports whether o has a name that Slipway or Kubernetes itself uses, if only at times: machines join by some of these objects.
func reserved(o *unstructured.Unstructured) bool {
	name := o.GetName()
	switch o.GetNamespace() {
	case "", metav1.NamespaceSystem:
		return strings.HasPrefix(name, "slipway:") || strings.HasPrefix(name, "kubeadm:") || o.GetNamespace() != "" && (strings.HasPrefix(name, "slipway") || name == approverName) ||
			o.GetKind() == "Namespace" && (name == metav1.NamespaceDefault || strings.HasPrefix(name, "kube-"))
	case metav1.NamespacePublic:
		return name == bootstrapapi.ConfigMapClusterInfo || strings.HasPrefix(name, "kubeadm:")
	}
	return false
}
