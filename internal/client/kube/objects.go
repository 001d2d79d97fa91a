package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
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
	list, err := List(ctx, c.dynamic.Resource(m.Resource), options)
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

// Resource returns the dynamic client for the resource r in namespace. "" means all namespaces, or none.
func (c *Client) Resource(r schema.GroupVersionResource, namespace string) dynamic.ResourceInterface {
	return c.dynamic.Resource(r).Namespace(namespace)
}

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

// retired returns the live versions of those objects that exist and are not being deleted. A live object must have the
// same provisioner and at least the same labels to match. If the field "onlyOwn" is true, Slipway must have applied it.
func (c *Client) retired(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	live, err := c.existing(ctx, objects)
	return slices.DeleteFunc(live, func(l *unstructured.Unstructured) bool {
		return l.GetDeletionTimestamp() != nil || slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool {
			return ID(o) == ID(l) && (o.Object["onlyOwn"] == true && foreign(l) || o.Object["provisioner"] != l.Object["provisioner"] ||
				!labels.SelectorFromSet(o.GetLabels()).Matches(labels.Set(l.GetLabels())))
		})
	}), err
}

// DiffRetired returns the deletions that [Client.DeleteRetired] would make. It changes nothing.
func (c *Client) DiffRetired(ctx context.Context, objects []*unstructured.Unstructured) ([]Change, error) {
	live, err := c.retired(ctx, objects)
	if err != nil {
		return nil, err
	}
	var out []Change
	for _, o := range live {
		change, err := DiffDelete(o)
		if err != nil {
			return nil, err
		}
		out = append(out, change)
	}
	return out, nil
}

// others returns the objects of o's kind and namespace that Slipway has applied, apart from the names in o's field
// "except".
func (c *Client) others(ctx context.Context, o *unstructured.Unstructured) (out []*unstructured.Unstructured, err error) {
	except, _, err := unstructured.NestedStringSlice(o.Object, "except")
	if err != nil {
		return nil, err
	}
	list, err := List(ctx, c.resource(o), metav1.ListOptions{})
	if apierrors.IsNotFound(err) { // there is no such kind
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list each %s: %w", o.GetKind(), err)
	}
	for _, live := range list.Items {
		if !foreign(&live) && !slices.Contains(except, live.GetName()) {
			out = append(out, &live)
		}
	}
	return out, nil
}

// DeleteRetired deletes objects that Slipway no longer installs, with their dependents. It skips those that do not exist, or
// that lack the given labels or provisioner.
func (c *Client) DeleteRetired(ctx context.Context, objects []*unstructured.Unstructured) error {
	live, err := c.retired(ctx, objects)
	if err != nil {
		return err
	}
	policy := metav1.DeletePropagationBackground
	for _, o := range live {
		err := c.resource(o).Delete(ctx, o.GetName(), metav1.DeleteOptions{PropagationPolicy: &policy})
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete %s: %w", ID(o), err)
		}
	}
	return nil
}

// DeleteDaemonSet starts a foreground deletion of the DaemonSet. It returns an error until the DaemonSet and its pods
// are gone, so call it until it returns nil.
func (c *Client) DeleteDaemonSet(ctx context.Context, namespace, name string) error {
	policy := metav1.DeletePropagationForeground
	err := c.Typed.AppsV1().DaemonSets(namespace).Delete(ctx, name, metav1.DeleteOptions{PropagationPolicy: &policy})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("DaemonSet %s/%s still has pods", namespace, name)
}

// DeleteConfigMap deletes the ConfigMap. A missing one is not an error.
func (c *Client) DeleteConfigMap(ctx context.Context, namespace, name string) error {
	err := c.Typed.CoreV1().ConfigMaps(namespace).Delete(ctx, name, metav1.DeleteOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
