package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// ReadScale returns how many replicas an object of any kind wants, or -1 if its kind has no scale subresource.
// An object that is being deleted wants 0. The error is NotFound if the object or its API version does not exist.
func (c *Client) ReadScale(ctx context.Context, kind schema.GroupVersionKind, namespace, name string) (int, error) {
	served, err := c.Typed.Discovery().ServerResourcesForGroupVersion(kind.GroupVersion().String())
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(served.APIResources, func(r metav1.APIResource) bool {
		return r.Kind == kind.Kind && !strings.Contains(r.Name, "/")
	})
	if i < 0 {
		return 0, fmt.Errorf("the API does not serve %s", kind)
	}
	resource := served.APIResources[i]
	if !resource.Namespaced {
		namespace = ""
	}
	objects := c.dynamic.Resource(kind.GroupVersion().WithResource(resource.Name)).Namespace(namespace)
	o, err := objects.Get(ctx, name, metav1.GetOptions{})
	if err != nil || o.GetDeletionTimestamp() != nil {
		return 0, err
	}
	isScale := func(r metav1.APIResource) bool { return r.Name == resource.Name+"/scale" }
	if !slices.ContainsFunc(served.APIResources, isScale) {
		return -1, nil
	}
	if o, err = objects.Get(ctx, name, metav1.GetOptions{}, "scale"); err != nil {
		return 0, err
	}
	replicas, _, err := unstructured.NestedInt64(o.Object, "spec", "replicas")
	return int(replicas), err
}
