package kube

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/utils/ptr"
)

// Labelled lists the objects of a kind that have a label, in all namespaces. There are none if the API does not serve the kind.
func (c *Client) Labelled(ctx context.Context, kind schema.GroupKind, label, value string) (all []*unstructured.Unstructured, err error) {
	m, err := c.kinds.RESTMapping(kind)
	if meta.IsNoMatchError(err) {
		return nil, c.silent(kind.Group)
	}
	if err != nil {
		return nil, err
	}
	list, err := c.dynamic.Resource(m.Resource).List(ctx, metav1.ListOptions{LabelSelector: label + "=" + value})
	if apierrors.IsNotFound(err) { // its definition was deleted just now
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		all = append(all, &list.Items[i])
	}
	return all, nil
}

// Named reads the object of a kind with that name. The namespace is ignored for a kind that has none. The result is nil if there is no
// such object.
func (c *Client) Named(ctx context.Context, kind schema.GroupKind, namespace, name string) (*unstructured.Unstructured, error) {
	m, err := c.kinds.RESTMapping(kind)
	if meta.IsNoMatchError(err) {
		return nil, c.silent(kind.Group)
	}
	if err != nil {
		return nil, err
	}
	if m.Scope.Name() == meta.RESTScopeNameRoot {
		namespace = ""
	}
	o, err := c.dynamic.Resource(m.Resource).Namespace(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return o, err
}

// silent says why the API does not know the kinds of a group for now, such as that the server for them is away. It is nil if there are none.
func (c *Client) silent(group string) error {
	_, _, err := c.Typed.Discovery().ServerGroupsAndResources()
	failed, partly := discovery.GroupDiscoveryFailedErrorGroups(err)
	if !partly {
		return err
	}
	for version, why := range failed {
		if version.Group == group {
			return why
		}
	}
	return nil
}

// Unlabel takes a label off an object.
func (c *Client) Unlabel(ctx context.Context, o *unstructured.Unstructured, label string) error {
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:null}}}`, label)
	_, err := c.resource(o).Patch(ctx, o.GetName(), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: c.manager()})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("take the label off %s: %w", ID(o), err)
	}
	return nil
}

// DeleteAsRead deletes an object with what it owns, unless somebody has changed it since it was read: then the error is apierrors.IsConflict.
func (c *Client) DeleteAsRead(ctx context.Context, o *unstructured.Unstructured) error {
	return c.deleteIf(ctx, o, &metav1.Preconditions{UID: ptr.To(o.GetUID()), ResourceVersion: ptr.To(o.GetResourceVersion())})
}

// DeleteByUID is like [Client.DeleteAsRead], but only another object in the place of o prevents the deletion.
func (c *Client) DeleteByUID(ctx context.Context, o *unstructured.Unstructured) error {
	return c.deleteIf(ctx, o, metav1.NewUIDPreconditions(string(o.GetUID())))
}

func (c *Client) deleteIf(ctx context.Context, o *unstructured.Unstructured, conditions *metav1.Preconditions) error {
	err := c.resource(o).Delete(ctx, o.GetName(), metav1.DeleteOptions{
		PropagationPolicy: ptr.To(metav1.DeletePropagationBackground), Preconditions: conditions,
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete %s: %w", ID(o), err)
	}
	return nil
}

// Get reads o as it is in the API.
func (c *Client) Get(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	return c.resource(o).Get(ctx, o.GetName(), metav1.GetOptions{})
}

// Deletion tells of the deletion of o, as it is.
func Deletion(o *unstructured.Unstructured) (Change, error) {
	before, _, err := texts(o, nil)
	return Change{ID: ID(o), Delete: true, Before: before}, err
}

// Unlabelling tells of what Unlabel does.
func Unlabelling(o *unstructured.Unstructured, label string) (Change, error) {
	without := o.DeepCopy()
	unstructured.RemoveNestedField(without.Object, "metadata", "labels", label)
	before, after, err := texts(o, without)
	return Change{ID: ID(o), Before: before, After: after}, err
}
