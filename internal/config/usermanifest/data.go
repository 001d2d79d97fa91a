package usermanifest

import (
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes/scheme"
)

// HoldsData reports whether deleting o may destroy data that its manifest or chart cannot create again.
func HoldsData(o *unstructured.Unstructured) bool {
	switch kind := o.GroupVersionKind().GroupKind(); kind.String() {
	case "PersistentVolumeClaim", "PersistentVolume", "Namespace":
		return true
	case "StatefulSet.apps":
		policy, _, _ := unstructured.NestedString(o.Object, "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted")
		return policy == "Delete"
	default: // CRDs and custom objects
		return kind.Group != "apiregistration.k8s.io" && !scheme.Scheme.IsGroupRegistered(kind.Group)
	}
}
