package kube

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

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
	list, err := c.resource(o).List(ctx, metav1.ListOptions{})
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
