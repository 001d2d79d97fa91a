package declaration

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
)

// JoinObjects returns the Kubernetes objects that machines need to join the cluster. If declared is true, it leaves
// out the declaration's ConfigMap, which exists already and which a joining machine may be changing.
func JoinObjects(in *components.Input, declared bool) ([]*unstructured.Unstructured, error) {
	objects, err := in.JoinObjects()
	if !declared {
		return objects, err
	}
	return slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool {
		return o.GetKind() == "ConfigMap" && o.GetName() == layout.DeclarationConfigMap
	}), err
}
