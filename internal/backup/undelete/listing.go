package undelete

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
)

// Listing is the objects of a source that a [Selection] selects. It holds only their names.
type Listing struct {
	Kinds  []ListedKind
	Unread []string // as [Set.Unread]

	namespace string
}

// ListedKind is the part of a [Listing] with one kind.
type ListedKind struct {
	Kind    string
	Objects []Listed

	side *side
}

// Listed is an object in a [Listing].
type Listed struct {
	types.NamespacedName
	Created int64 // in Unix seconds
}

// List returns the objects in source that sel selects. The error says if the namespace or a name matches nothing; the
// listing then still tells which kinds could not be read.
func List(ctx context.Context, source Source, sel Selection, sink event.Sink) (*Listing, error) {
	l := &Listing{namespace: sel.Namespace}
	resources, err := source.Resources(ctx)
	if err != nil {
		return l, err
	}
	var kinds []*ListedKind
	var hasNamespace atomic.Bool
	count := event.Counter(sink, "objects", 0)
	for _, r := range resources {
		if r.Kind == namespaceKind || sel.mayHave(r) {
			kinds = append(kinds, &ListedKind{Kind: r.Kind, side: &side{source: source, resource: r}})
		}
	}
	inParallel(parallelLists, kinds, func(k *ListedKind) {
		s := k.side
		s.list("", func(r schema.GroupVersionResource) error {
			k.Objects = nil
			return source.EachMetadata(ctx, r, l.namespaceOf(k), func(o metav1.Object) {
				if s.kind() == namespaceKind && o.GetName() == sel.Namespace {
					hasNamespace.Store(true)
				}
				if sel.hasName(&s.Collection, nameOf(o)) {
					k.Objects = append(k.Objects, Listed{nameOf(o), o.GetCreationTimestamp().Unix()})
				}
				count()
			})
		})
	})
	for _, k := range kinds {
		if why := k.side.ListError; why != "" {
			l.Unread = append(l.Unread, k.side.kind()+": "+sanitize.Line(why))
		} else if len(k.Objects) > 0 {
			l.Kinds = append(l.Kinds, *k)
		}
	}
	if sel.Namespace != "" && !hasNamespace.Load() {
		return l, cmp.Or(ctx.Err(), notFoundError("namespace "+sel.Namespace))
	}
	return l, cmp.Or(ctx.Err(), l.checkNames(sel))
}

func (s *side) kind() string {
	return schema.GroupKind{Group: s.resource.Group, Kind: s.resource.Kind}.String()
}

func (l *Listing) namespaceOf(k *ListedKind) string {
	if !k.side.resource.Namespaced {
		return ""
	}
	return l.namespace
}

// mayHave reports whether sel can select an object of r.
func (sel Selection) mayHave(r kube.StoredResource) bool {
	if len(sel.Names) == 0 {
		return sel.Namespace == "" || r.Namespaced
	}
	return slices.ContainsFunc(sel.Names, func(typed string) bool { return namesKind(typed, r.Group, r.Names) })
}

func (l *Listing) checkNames(sel Selection) error {
	for _, typed := range sel.Names {
		hasIt := func(k ListedKind) bool {
			return slices.ContainsFunc(k.Objects, func(o Listed) bool { return sel.matchesName(typed, &k.side.Collection, o.NamespacedName) })
		}
		if !slices.ContainsFunc(l.Kinds, hasIt) {
			return notFoundError(typed)
		}
	}
	return nil
}

// fewObjects is how many objects of a kind are fetched one by one. More are read page by page.
const fewObjects = 20

// Each reads the listed objects whole, and calls do for one after the other. It stops at the first error.
func (l *Listing) Each(ctx context.Context, do func(*Object) error) error {
	for _, k := range l.Kinds {
		if err := l.eachOfKind(ctx, &k, func(o *unstructured.Unstructured) error { return do(&Object{o, &k.side.Collection}) }); err != nil {
			return err
		}
	}
	return nil
}

func (l *Listing) eachOfKind(ctx context.Context, k *ListedKind, do func(*unstructured.Unstructured) error) error {
	s := k.side
	if len(k.Objects) > fewObjects {
		rest := k.Objects // both lists have one order
		return s.source.EachObject(ctx, s.Resource, l.namespaceOf(k), func(o *unstructured.Unstructured) error {
			if len(rest) == 0 || rest[0].NamespacedName != nameOf(o) {
				return nil
			}
			rest = rest[1:]
			return do(o)
		})
	}
	for _, listed := range k.Objects {
		o, err := s.source.Object(ctx, s.Resource, listed.Namespace, listed.Name)
		if err == nil && o != nil {
			err = do(o)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
