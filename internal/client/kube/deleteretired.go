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

// retired lists those of objects that the API still holds, unless they are being deleted already. Their kinds and names matter, and the provisioner and
// labels that they have.
func (c *Client) retired(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	live, err := c.existing(ctx, objects)
	return slices.DeleteFunc(live, func(l *unstructured.Unstructured) bool {
		return l.GetDeletionTimestamp() != nil || slices.ContainsFunc(objects, func(o *unstructured.Unstructured) bool {
			return ID(o) == ID(l) && (o.Object["provisioner"] != l.Object["provisioner"] || !labels.SelectorFromSet(o.GetLabels()).Matches(labels.Set(l.GetLabels())))
		})
	}), err
}

// DiffRetired tells which of objects the API still holds.
func (c *Client) DiffRetired(ctx context.Context, objects []*unstructured.Unstructured) ([]Change, error) {
	live, err := c.retired(ctx, objects)
	if err != nil {
		return nil, err
	}
	var out []Change
	for _, o := range live {
		change, err := Deletion(o)
		if err != nil {
			return nil, err
		}
		out = append(out, change)
	}
	return out, nil
}

// others lists what Slipway has made of o's kind in its namespace, except for the names that o excepts.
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

// Retire deletes objects, with what they own. Those that are not there are no error.
func (c *Client) Retire(ctx context.Context, objects []*unstructured.Unstructured) error {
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
