package kube

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"

	"github.com/slipway/slipway/internal/base/exit"
)

// Collection holds all objects of one API resource, as [Client.ListAll] listed them.
type Collection struct {
	Resource  schema.GroupVersionResource  `json:"resource"`
	Kind      string                       `json:"kind"`
	Names     []string                     `json:"names"` // plural, kind and short names, as kubectl accepts them
	Objects   []*unstructured.Unstructured `json:"objects"`
	ListError string                       `json:"unread,omitempty"` // why listing failed; "" if it worked
}

// ListAllOptions selects what [Client.ListAll] lists.
type ListAllOptions struct {
	// Namespace limits the result to this namespace, cluster-scoped objects and all Services. "" means all.
	Namespace string
	// Revision is the etcd revision to read at. "" means the newest.
	Revision string
	// SameVersionsAs makes each resource be read in the API version that it has in these collections, if possible.
	SameVersionsAs []Collection
}

// ListAll lists the objects of every resource that the API stores, except Events. If one resource cannot be listed,
// its [Collection] has the error and the others are still read.
func (c *Client) ListAll(ctx context.Context, r ListAllOptions) ([]Collection, error) {
	_, lists, err := c.Typed.Discovery().ServerGroupsAndResources()
	if err != nil && !discovery.IsGroupDiscoveryFailedError(err) { // such groups have servers of their own
		return nil, fmt.Errorf("ask %s what it serves: %w", c.server, err)
	}
	served := map[schema.GroupResource][]metav1.APIResource{} // the preferred version first
	for _, l := range lists {
		gv, err := schema.ParseGroupVersion(l.GroupVersion)
		if err != nil {
			return nil, err
		}
		for _, a := range l.APIResources {
			if slices.Contains(a.Verbs, "list") && slices.Contains(a.Verbs, "create") && a.Name != "events" {
				a.Group, a.Version = gv.Group, gv.Version
				name := gv.WithResource(a.Name).GroupResource()
				served[name] = append(served[name], a)
			}
		}
	}
	for _, like := range r.SameVersionsAs {
		versions := served[like.Resource.GroupResource()]
		if i := slices.IndexFunc(versions, func(a metav1.APIResource) bool { return a.Version == like.Resource.Version }); i > 0 {
			versions[0], versions[i] = versions[i], versions[0]
		}
	}
	out := make([]Collection, len(served))
	var all errgroup.Group
	all.SetLimit(8)
	for i, name := range slices.SortedFunc(maps.Keys(served), func(a, b schema.GroupResource) int { return cmp.Compare(a.String(), b.String()) }) {
		all.Go(func() error {
			defer exit.OnPanic()
			for _, a := range served[name] { // without its webhook, a custom resource can be read only as it is stored
				if out[i] = c.collection(ctx, a, r); out[i].ListError == "" {
					break
				}
			}
			return ctx.Err()
		})
	}
	return out, all.Wait()
}

func (c *Client) collection(ctx context.Context, a metav1.APIResource, r ListAllOptions) Collection {
	out := Collection{
		Resource: schema.GroupVersionResource{Group: a.Group, Version: a.Version, Resource: a.Name},
		Kind:     a.Kind, Names: append([]string{a.Name, strings.ToLower(a.Kind)}, a.ShortNames...),
	}
	if !a.Namespaced || a.Name == "services" { // their addresses and ports are the whole cluster's
		r.Namespace = ""
	}
	page := metav1.ListOptions{Limit: 500}
	if r.Revision != "" {
		page.ResourceVersion, page.ResourceVersionMatch = r.Revision, metav1.ResourceVersionMatchExact
	}
	for {
		list, err := c.Resource(out.Resource, r.Namespace).List(ctx, page)
		if err != nil {
			out.Objects, out.ListError = nil, err.Error()
			return out
		}
		for i := range list.Items {
			out.Objects = append(out.Objects, &list.Items[i])
		}
		if page = (metav1.ListOptions{Limit: page.Limit, Continue: list.GetContinue()}); page.Continue == "" {
			return out
		}
	}
}

// Resource returns the dynamic client for the resource r in namespace. "" means all namespaces, or none.
func (c *Client) Resource(r schema.GroupVersionResource, namespace string) dynamic.ResourceInterface {
	return c.dynamic.Resource(r).Namespace(namespace)
}
