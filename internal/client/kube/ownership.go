package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/csaupgrade"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
)

// ListForeign returns the live versions of those objects that exist and that Slipway has never applied.
func (c *Client) ListForeign(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	live, err := c.existing(ctx, objects)
	return slices.DeleteFunc(live, func(o *unstructured.Unstructured) bool { return !foreign(o) }), err
}

// existing returns the live versions of those objects that exist, sorted by ID. An object without a name is a wildcard:
// see [Client.others].
func (c *Client) existing(ctx context.Context, objects []*unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	var out []*unstructured.Unstructured
	var lock sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for _, o := range objects {
		g.Go(func() error {
			defer exit.OnPanic()
			live, err := c.live(ctx, o)
			lock.Lock()
			defer lock.Unlock()
			out = append(out, live...)
			return err
		})
	}
	err := g.Wait()
	slices.SortFunc(out, func(a, b *unstructured.Unstructured) int { return strings.Compare(ID(a), ID(b)) })
	return out, err
}

func (c *Client) live(ctx context.Context, o *unstructured.Unstructured) ([]*unstructured.Unstructured, error) {
	if o.GetName() == "" {
		return c.others(ctx, o)
	}
	live, err := c.resource(o).Get(ctx, o.GetName(), metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", ID(o), err)
	}
	return []*unstructured.Unstructured{live}, nil
}

// foreign reports whether Slipway has never applied the object.
func foreign(live metav1.Object) bool {
	for _, m := range live.GetManagedFields() {
		if m.Manager == FieldManager && m.Operation == metav1.ManagedFieldsOperationApply {
			return false
		}
	}
	return true
}

// TakeOwnership transfers the managed fields of those objects that others created to [FieldManager]. The next apply then
// removes the fields that Slipway does not set. Fields of the controller manager keep their owner.
func (c *Client) TakeOwnership(ctx context.Context, objects []*unstructured.Unstructured) error {
	live, err := c.ListForeign(ctx, objects)
	if err != nil {
		return err
	}
	for _, o := range live {
		patch, err := csaupgrade.UpgradeManagedFieldsPatch(o, owners(o), FieldManager)
		if err != nil {
			return err
		}
		if len(patch) == 0 {
			continue
		}
		if _, err := c.resource(o).Patch(ctx, o.GetName(), types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: FieldManager}); err != nil {
			return fmt.Errorf("take over %s: %w", ID(o), err)
		}
	}
	return nil
}

// owners returns the field managers that have updated o, apart from its status and from the controller manager.
func owners(o *unstructured.Unstructured) sets.Set[string] {
	out := sets.New[string]()
	for _, m := range o.GetManagedFields() {
		if m.Subresource == "" && m.Operation == metav1.ManagedFieldsOperationUpdate &&
			m.Manager != layout.ControllerManager {
			out.Insert(m.Manager)
		}
	}
	return out
}

// replacement is what live becomes when it is claimed and o applied: o, and what controllers keep there.
func replacement(live, o *unstructured.Unstructured) *unstructured.Unstructured {
	out := o.DeepCopy()
	out.SetResourceVersion(live.GetResourceVersion())
	annotations := out.GetAnnotations()
	for key, value := range live.GetAnnotations() {
		if strings.HasPrefix(key, "deployment.kubernetes.io/") || strings.HasPrefix(key, "deprecated.daemonset.") {
			if annotations == nil {
				annotations = map[string]string{}
			}
			annotations[key] = value
		}
	}
	out.SetAnnotations(annotations)
	return out
}
