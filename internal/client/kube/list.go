package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
)

// How many objects one request lists. An answer then has a few megabytes, and arrives within [answerTimeout].
const (
	usualPage = 500
	smallPage = 50 // for kinds of which one object may have a MiB
)

// mostPages limits the number of pages of a long list. etcd counts the rest of the list for each, and so many objects are small.
const mostPages = 200

// Pages is the one loop over the pages of a list. It calls read with the options for each page, until that fails or
// returns no token for a next one. options.Limit is the size of a page, and has a default.
func Pages(options metav1.ListOptions, read func(metav1.ListOptions) (next string, err error)) error {
	options.Limit = cmp.Or(options.Limit, usualPage)
	for {
		next, err := read(options)
		if err != nil || next == "" {
			return err
		}
		options.Continue, options.ResourceVersion, options.ResourceVersionMatch = next, "", "" // the token has the revision
	}
}

// ObjectList is a list of API objects, such as a *corev1.PodList.
type ObjectList interface {
	runtime.Object
	metav1.ListInterface
}

// Lister is the typed or dynamic client of one resource.
type Lister[L ObjectList] interface {
	List(context.Context, metav1.ListOptions) (L, error)
}

// List reads a whole list page by page. All pages are of one revision. It begins once more if the server has compacted
// that revision meanwhile.
func List[L ObjectList](ctx context.Context, resource Lister[L], options metav1.ListOptions) (L, error) {
	list, err := joinPages(ctx, resource, options)
	if apierrors.IsResourceExpired(err) {
		return joinPages(ctx, resource, options)
	}
	return list, err
}

func joinPages[L ObjectList](ctx context.Context, resource Lister[L], options metav1.ListOptions) (list L, err error) {
	var items []runtime.Object
	err = Pages(options, func(page metav1.ListOptions) (string, error) {
		if list, err = resource.List(ctx, page); err != nil {
			return "", err
		}
		more, err := meta.ExtractList(list)
		items = append(items, more...)
		return list.GetContinue(), err
	})
	if err != nil || len(items) == meta.LenList(list) { // the last page is the whole list
		return list, err
	}
	return list, meta.SetList(list, items)
}

// eachItem calls do for each object of a list, and stops at the first error. It holds only one page in memory. Errors
// name the list as what.
func eachItem[L ObjectList, Item any](
	ctx context.Context, what string, resource Lister[L], options metav1.ListOptions, do func(*Item) error,
) error {
	var limit int64
	err := Pages(options, func(page metav1.ListOptions) (string, error) {
		page.Limit = max(page.Limit, limit)
		list, err := resource.List(ctx, page)
		if err != nil {
			return "", err
		}
		limit = max(limit, ptr.Deref(list.GetRemainingItemCount(), 0)/mostPages)
		return list.GetContinue(), meta.EachListItem(list, func(o runtime.Object) error { return do(any(o).(*Item)) })
	})
	if err != nil {
		return fmt.Errorf("list %s: %w", what, err)
	}
	return nil
}

// EachSecret calls do for the Secrets of all namespaces, and stops at the first error.
func (c *Client) EachSecret(ctx context.Context, do func(*corev1.Secret) error) error {
	return Store{Client: c}.EachSecret(ctx, do)
}

// EachConfigMap calls do for the ConfigMaps of all namespaces, and stops at the first error.
func (c *Client) EachConfigMap(ctx context.Context, do func(*corev1.ConfigMap) error) error {
	return eachItem(ctx, "ConfigMaps", c.Typed.CoreV1().ConfigMaps(""), metav1.ListOptions{Limit: smallPage}, do)
}

// EachPod calls visit for the pods that options select. namespace is "" for all.
func (c *Client) EachPod(ctx context.Context, namespace string, options metav1.ListOptions, visit func(*corev1.Pod)) error {
	return eachItem(ctx, "pods", c.Typed.CoreV1().Pods(namespace), options, func(p *corev1.Pod) error {
		visit(p)
		return nil
	})
}

// listAt reads the list at path, of a kind with large objects. It keeps only the fields that T has. After an error, it
// returns the items that it has so far.
func listAt[T any](ctx context.Context, c *Client, path string) (all []T, err error) {
	err = Pages(metav1.ListOptions{Limit: smallPage}, func(o metav1.ListOptions) (string, error) {
		request := c.Typed.Discovery().RESTClient().Get().AbsPath(path)
		text, err := request.Param("limit", strconv.FormatInt(o.Limit, 10)).Param("continue", o.Continue).DoRaw(ctx)
		if err != nil {
			return "", err
		}
		var page struct {
			Metadata struct{ Continue string }
			Items    []T
		}
		if err := json.Unmarshal(text, &page); err != nil {
			return "", err
		}
		all = append(all, page.Items...)
		return page.Metadata.Continue, nil
	})
	if err != nil {
		return all, fmt.Errorf("list %s: %w", path, err)
	}
	return all, nil
}
