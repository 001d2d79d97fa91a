package kube

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/pager"

	"github.com/slipway/slipway/internal/base/exit"
)

// secretsPage is how many Secrets or ConfigMaps one request lists. Each may have a MiB.
const secretsPage = 100

// EachSecret calls do for the Secrets of all namespaces, and stops at the first error.
func (c *Client) EachSecret(ctx context.Context, do func(*corev1.Secret) error) error {
	return eachItem(ctx, "Secrets", c.Typed.CoreV1().Secrets("").List, do)
}

// EachConfigMap calls do for the ConfigMaps of all namespaces, and stops at the first error.
func (c *Client) EachConfigMap(ctx context.Context, do func(*corev1.ConfigMap) error) error {
	return eachItem(ctx, "ConfigMaps", c.Typed.CoreV1().ConfigMaps("").List, do)
}

// EachPod calls do for the pods of all namespaces on the named node, or on all if node is "". It stops at the first error.
func (c *Client) EachPod(ctx context.Context, node string, do func(*corev1.Pod) error) error {
	return eachItem(ctx, "pods", func(ctx context.Context, o metav1.ListOptions) (*corev1.PodList, error) {
		if node != "" {
			o.FieldSelector = "spec.nodeName=" + node
		}
		return c.Typed.CoreV1().Pods("").List(ctx, o)
	}, do)
}

func eachItem[List runtime.Object, Item any](
	ctx context.Context, what string, list func(context.Context, metav1.ListOptions) (List, error), do func(*Item) error,
) error {
	pages := pager.New(func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return list(ctx, o) })
	pages.PageSize, pages.PageBufferSize = secretsPage, 1
	err := pages.EachListItem(ctx, metav1.ListOptions{}, func(o runtime.Object) error { return do(any(o).(*Item)) })
	if err != nil {
		return fmt.Errorf("list %s: %w", what, err)
	}
	return nil
}

// RewriteSecrets sends an empty patch for every Secret. The API server then stores each one that it would encrypt
// with another key now, and leaves the others alone. A Secret that fails does not keep the others from their turn.
func (c *Client) RewriteSecrets(ctx context.Context) error {
	var names []types.NamespacedName // first all names: the server keeps a list open for only five minutes
	if err := c.EachSecret(ctx, func(s *corev1.Secret) error {
		names = append(names, types.NamespacedName{Namespace: s.Namespace, Name: s.Name})
		return nil
	}); err != nil {
		return err
	}
	failures := make([]error, len(names))
	var group errgroup.Group
	group.SetLimit(8)
	for i, n := range names {
		group.Go(func() error {
			defer exit.OnPanic()
			_, err := c.Typed.CoreV1().Secrets(n.Namespace).Patch(ctx, n.Name, types.MergePatchType, []byte("{}"), metav1.PatchOptions{})
			if err != nil && !apierrors.IsNotFound(err) {
				failures[i] = fmt.Errorf("the Secret %s: %w", n, err)
			}
			return ctx.Err()
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	if failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil }); len(failures) > 0 {
		return fmt.Errorf("%d of %d Secrets could not be written, such as %w", len(failures), len(names), failures[0])
	}
	return nil
}
