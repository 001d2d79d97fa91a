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

// ListByLabel returns the objects of a kind that have the label with that value, in all namespaces. It returns none if the
// API does not serve the kind. The client must come from [Client.ForManifests].
func (c *Client) ListByLabel(
	ctx context.Context, kind schema.GroupKind, label, value string,
) ([]*unstructured.Unstructured, error) {
	return c.List(ctx, kind, metav1.ListOptions{LabelSelector: label + "=" + value})
}

// List is like [Client.ListByLabel], with any options.
func (c *Client) List(
	ctx context.Context, kind schema.GroupKind, options metav1.ListOptions,
) (all []*unstructured.Unstructured, err error) {
	m, err := c.kinds.RESTMapping(kind)
	if meta.IsNoMatchError(err) {
		return nil, c.discoveryError(kind.Group)
	}
	if err != nil {
		return nil, err
	}
	list, err := c.dynamic.Resource(m.Resource).List(ctx, options)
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

// GetByName returns the object of a kind with that name, or nil if it does not exist. It ignores namespace for a
// cluster-scoped kind. The client must come from [Client.ForManifests].
func (c *Client) GetByName(
	ctx context.Context, kind schema.GroupKind, namespace, name string,
) (*unstructured.Unstructured, error) {
	m, err := c.kinds.RESTMapping(kind)
	if meta.IsNoMatchError(err) {
		return nil, c.discoveryError(kind.Group)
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

// discoveryError returns why discovery fails for an API group, such as an aggregated server that is down, or nil.
func (c *Client) discoveryError(group string) error {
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

// RemoveLabel removes the label from the live object. A missing object is not an error.
func (c *Client) RemoveLabel(ctx context.Context, o *unstructured.Unstructured, label string) error {
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:null}}}`, label)
	_, err := c.resource(o).Patch(ctx, o.GetName(), types.MergePatchType, patch, metav1.PatchOptions{
		FieldManager: c.manager(),
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("take the label off %s: %w", ID(o), err)
	}
	return nil
}

// DeleteIfUnchanged deletes o with its dependents. It returns a Conflict error if the object has changed since o was read. A
// missing object is not an error.
func (c *Client) DeleteIfUnchanged(ctx context.Context, o *unstructured.Unstructured) error {
	return c.deleteIf(ctx, o, &metav1.Preconditions{
		UID: ptr.To(o.GetUID()), ResourceVersion: ptr.To(o.GetResourceVersion()),
	})
}

// DeleteByUID deletes o with its dependents. It returns a Conflict error if the live object has another UID. A missing
// object is not an error.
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

// Get returns the live object with the kind, namespace and name of o.
func (c *Client) Get(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	return c.resource(o).Get(ctx, o.GetName(), metav1.GetOptions{})
}

// DiffDelete returns the [Change] that describes deleting o. It deletes nothing.
func DiffDelete(o *unstructured.Unstructured) (Change, error) {
	before, _, err := renderDiff(o, nil)
	return Change{ID: ID(o), Delete: true, Before: before}, err
}

// DiffRemoveLabel returns the [Change] that describes removing the label from o. It changes nothing.
func DiffRemoveLabel(o *unstructured.Unstructured, label string) (Change, error) {
	without := o.DeepCopy()
	unstructured.RemoveNestedField(without.Object, "metadata", "labels", label)
	before, after, err := renderDiff(o, without)
	return Change{ID: ID(o), Before: before, After: after}, err
}
