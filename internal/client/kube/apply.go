package kube

import (
	"context"
	"fmt"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/slipway/slipway/internal/base/exit"
)

// Change describes how one API object would be created, updated or deleted.
type Change struct {
	ID            string // "DaemonSet kube-system/kube-proxy"
	Create        bool
	Delete        bool
	Before, After string // YAML, with the values of Secrets hidden
	Refusal       string `json:",omitempty"` // why the API would refuse the update; only doctor sets it
	// ConflictingManagers names the other tools that also apply this object of a user's manifest, with different values.
	ConflictingManagers []string `json:"HandedOver"`
}

// ID returns the kind, namespace and name of o for messages, such as "DaemonSet kube-system/kube-proxy".
func ID(o *unstructured.Unstructured) string {
	if o.GetNamespace() == "" {
		return o.GetKind() + " " + o.GetName()
	}
	return o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName()
}

// Diff returns the changes that [Client.Apply] would make for objects. It uses server-side dry runs and changes
// nothing.
func (c *Client) Diff(ctx context.Context, objects []*unstructured.Unstructured) ([]Change, error) {
	found := make([]*Change, len(objects))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for i, o := range objects {
		g.Go(func() (err error) {
			defer exit.OnPanic()
			found[i], err = c.diff(ctx, o)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	var out []Change
	for _, change := range found {
		if change != nil {
			out = append(out, *change)
		}
	}
	return out, nil
}

func (c *Client) diff(ctx context.Context, o *unstructured.Unstructured) (*Change, error) {
	o, err := c.complete(ctx, o)
	if err != nil || o == nil {
		return nil, err
	}
	live, err := c.resource(o).Get(ctx, o.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) || err == nil && c.kinds != nil && live.GetDeletionTimestamp() != nil { // what is being deleted must be made again
		return creation(o)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ID(o), err)
	}
	would, err := c.dryRun(ctx, live, o)
	if err != nil {
		return nil, err
	}
	if would.GetUID() != live.GetUID() { // it was deleted in between
		return creation(o)
	}
	others := CoAppliers(live)
	stripServerFields(live)
	stripServerFields(would)
	if equality.Semantic.DeepEqual(live.Object, would.Object) {
		return nil, nil
	}
	if len(others) > 0 {
		if others, err = c.conflictingManagers(ctx, o, others); err != nil {
			return nil, err
		}
	}
	before, after, err := renderDiff(live, would)
	return &Change{ID: ID(o), Before: before, After: after, ConflictingManagers: others}, err
}

// complete returns o with the values that depend on what the cluster holds, or nil if o must not be applied.
func (c *Client) complete(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	o, err := c.withFormerDirectories(ctx, o)
	if err != nil {
		return nil, err
	}
	return c.withDefaultClass(ctx, o)
}

func creation(o *unstructured.Unstructured) (*Change, error) {
	_, after, err := renderDiff(nil, o)
	return &Change{ID: ID(o), Create: true, After: after}, err
}

// dryRun returns what live would become if o were applied. An object that others created is claimed first, and no dry
// run can show both steps, so an update stands in for them.
func (c *Client) dryRun(ctx context.Context, live, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	if c.kinds != nil || !foreign(live) {
		return c.apply(ctx, o, metav1.DryRunAll)
	}
	would, err := c.resource(o).Update(ctx, replacement(live, o), metav1.UpdateOptions{
		FieldManager: FieldManager, DryRun: []string{metav1.DryRunAll},
	})
	if err != nil {
		return nil, fmt.Errorf("%s, which others made, cannot become Slipway's: %w", ID(o), err)
	}
	return would, nil
}

// stripServerFields removes the status, and the metadata that changes with every write.
func stripServerFields(o *unstructured.Unstructured) {
	unstructured.RemoveNestedField(o.Object, "metadata", "managedFields")
	unstructured.RemoveNestedField(o.Object, "metadata", "resourceVersion")
	unstructured.RemoveNestedField(o.Object, "metadata", "generation")
	unstructured.RemoveNestedField(o.Object, "status")
}

// Apply creates or updates objects with forced server-side apply: Namespaces first, then the rest in parallel. It is
// idempotent and does not retry.
func (c *Client) Apply(ctx context.Context, objects []*unstructured.Unstructured) error {
	var rest []*unstructured.Unstructured
	for _, o := range objects {
		if o.GetKind() != "Namespace" {
			rest = append(rest, o)
		} else if _, err := c.apply(ctx, o); err != nil { // others are in it
			return err
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for _, o := range rest {
		g.Go(func() error {
			defer exit.OnPanic()
			o, err := c.complete(ctx, o)
			if err != nil || o == nil {
				return err
			}
			_, err = c.apply(ctx, o)
			return err
		})
	}
	return g.Wait()
}

func (c *Client) apply(
	ctx context.Context, o *unstructured.Unstructured, dryRun ...string,
) (*unstructured.Unstructured, error) {
	got, err := c.resource(o).Apply(ctx, o.GetName(), o, metav1.ApplyOptions{
		FieldManager: c.manager(), Force: true, DryRun: dryRun,
	})
	if err != nil {
		return nil, fmt.Errorf("apply %s: %w", ID(o), err)
	}
	return got, nil
}

// ApplyOne applies o with forced server-side apply, and returns the resulting object.
func (c *Client) ApplyOne(ctx context.Context, o *unstructured.Unstructured) (*unstructured.Unstructured, error) {
	return c.apply(ctx, o)
}

// DryRunApply applies o as a server-side dry run, and returns the error if the API server rejects it.
func (c *Client) DryRunApply(ctx context.Context, o *unstructured.Unstructured) error {
	_, err := c.apply(ctx, o, metav1.DryRunAll)
	return err
}

// resource returns the dynamic client for the kind and namespace of o. Slipway's own kinds have regular plurals, so
// they need no discovery.
func (c *Client) resource(o *unstructured.Unstructured) dynamic.ResourceInterface {
	kind := o.GroupVersionKind()
	plural, _ := meta.UnsafeGuessKindToResource(kind)
	if c.kinds != nil {
		if m, err := c.kinds.RESTMapping(kind.GroupKind(), kind.Version); err == nil { // or else the API will say that it does not know the kind
			plural = m.Resource
		}
	}
	r := c.dynamic.Resource(plural)
	if ns := o.GetNamespace(); ns != "" {
		return r.Namespace(ns)
	}
	return r
}
