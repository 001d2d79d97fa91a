package kube

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
)

// Store reads the objects of any resource, a page at a time. Its methods take "" for all namespaces, or for none.
type Store struct {
	Client   *Client
	Revision string // of etcd, at which it reads; "" for the newest
}

// StoredResource is a resource whose objects the API stores.
type StoredResource struct {
	schema.GroupResource
	Versions   []string // the preferred one first
	Kind       string
	Names      []string // plural, kind and short names, as kubectl accepts them
	Namespaced bool
}

// Collection holds objects of one resource, in one version.
type Collection struct {
	Resource  schema.GroupVersionResource
	Kind      string
	Names     []string // as in [StoredResource]
	Objects   []*unstructured.Unstructured
	ListError string // why the resource could not be read; "" if it could
}

// Resources returns what the API stores, except Events, sorted by name.
func (s Store) Resources(context.Context) ([]StoredResource, error) {
	_, lists, err := s.Client.Typed.Discovery().ServerGroupsAndResources()
	if err != nil && !discovery.IsGroupDiscoveryFailedError(err) { // such groups have servers of their own
		return nil, fmt.Errorf("ask %s what it serves: %w", s.Client.server, err)
	}
	found := map[schema.GroupResource]StoredResource{}
	for _, l := range lists {
		gv, err := schema.ParseGroupVersion(l.GroupVersion)
		if err != nil {
			return nil, err
		}
		for _, a := range l.APIResources {
			if slices.Contains(a.Verbs, "list") && slices.Contains(a.Verbs, "create") && a.Name != "events" {
				name := gv.WithResource(a.Name).GroupResource()
				found[name] = StoredResource{
					GroupResource: name, Versions: append(found[name].Versions, gv.Version), Kind: a.Kind,
					Names: append([]string{a.Name, strings.ToLower(a.Kind)}, a.ShortNames...), Namespaced: a.Namespaced,
				}
			}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b StoredResource) int { return cmp.Compare(a.String(), b.String()) }), nil
}

func (s Store) options() metav1.ListOptions {
	options := metav1.ListOptions{Limit: smallPage}
	if s.Revision != "" {
		options.ResourceVersion, options.ResourceVersionMatch = s.Revision, metav1.ResourceVersionMatchExact
	}
	return options
}

// EachMetadata calls visit with the metadata of each object. The rest of the objects is not transferred.
func (s Store) EachMetadata(ctx context.Context, r schema.GroupVersionResource, namespace string, visit func(metav1.Object)) error {
	return eachItem(ctx, r.Resource, s.Client.metadata.Resource(r).Namespace(namespace), s.options(),
		func(o *metav1.PartialObjectMetadata) error {
			visit(o)
			return nil
		})
}

// EachObject calls do for each object, and stops at the first error.
func (s Store) EachObject(
	ctx context.Context, r schema.GroupVersionResource, namespace string, do func(*unstructured.Unstructured) error,
) error {
	return eachItem(ctx, r.Resource, s.Client.Resource(r, namespace), s.options(), do)
}

// EachSecret calls do for the Secrets of all namespaces, and stops at the first error.
func (s Store) EachSecret(ctx context.Context, do func(*corev1.Secret) error) error {
	return eachItem(ctx, "Secrets", s.Client.Typed.CoreV1().Secrets(""), s.options(), do)
}

// Object returns the named object, or nil if there is none. It lists, because only a list can read an earlier revision.
func (s Store) Object(ctx context.Context, r schema.GroupVersionResource, namespace, name string) (*unstructured.Unstructured, error) {
	options := s.options()
	options.FieldSelector = fields.OneTermEqualSelector(metav1.ObjectNameField, name).String()
	list, err := List(ctx, s.Client.Resource(r, namespace), options)
	if err != nil || len(list.Items) == 0 {
		return nil, err
	}
	return &list.Items[0], nil
}
