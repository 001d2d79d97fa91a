// Package undelete compares the Kubernetes objects in a backup archive with those in a cluster, and recreates the
// missing ones.
package undelete

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
)

// Object is a Kubernetes object of any kind, with the resource that it belongs to.
type Object struct {
	*unstructured.Unstructured
	of *kube.Collection
}

// key names an object over time: its UID changes when it is created again.
type key struct{ kind, namespace, name string }

// Kinds, with their groups as schema.GroupKind writes them.
const (
	namespaceKind  = "Namespace"
	claimKind      = "PersistentVolumeClaim"
	volumeKind     = "PersistentVolume"
	classKind      = "StorageClass.storage.k8s.io"
	statefulKind   = "StatefulSet.apps"
	definitionKind = "CustomResourceDefinition.apiextensions.k8s.io"
)

func (o *Object) kind() string { return o.GroupVersionKind().GroupKind().String() }

func (o *Object) key() key { return key{o.kind(), o.GetNamespace(), o.GetName()} }

// ID returns the object's kind, namespace and name, for display.
func (o *Object) ID() string { return kube.ID(o.Unstructured) }

func (o *Object) copy() *Object { return &Object{o.DeepCopy(), o.of} }

// get is nil if there is no such field. A map or list is the object's own.
func (o *Object) get(fields ...string) any {
	v, _, _ := unstructured.NestedFieldNoCopy(o.Object, fields...)
	return v
}

func (o *Object) text(fields ...string) string {
	v, _ := o.get(fields...).(string)
	return v
}

func (o *Object) table(fields ...string) map[string]any {
	v, _ := o.get(fields...).(map[string]any)
	return v
}

func (o *Object) tables(fields ...string) (out []map[string]any) {
	list, _ := o.get(fields...).([]any)
	for _, item := range list {
		if t, ok := item.(map[string]any); ok {
			out = append(out, t)
		}
	}
	return out
}

// drop deletes names from one of an object's maps.
func drop(from map[string]any, names ...string) {
	for _, name := range names {
		delete(from, name)
	}
}

// Set is an index of objects in an archive or in a cluster.
type Set struct {
	source Source // has what [summarize] has taken from the objects; nil if they are whole
	all    []*Object
	byKey  map[key]*Object
	byKind map[string][]*Object
	unread map[string]string // why, by kind
	kinds  map[string]*kube.Collection
}

// NewSet returns a [Set] of the objects in collections.
func NewSet(collections []kube.Collection) *Set {
	s := &Set{byKey: map[key]*Object{}, byKind: map[string][]*Object{}, unread: map[string]string{}, kinds: map[string]*kube.Collection{}}
	for i, c := range collections {
		kind := schema.GroupKind{Group: c.Resource.Group, Kind: c.Kind}.String()
		if s.kinds[kind] = &collections[i]; c.ListError != "" {
			s.unread[kind] = sanitize.Line(c.ListError)
		}
		for _, u := range c.Objects {
			s.add(&Object{u, &collections[i]})
		}
	}
	return s
}

func (s *Set) add(o *Object) {
	s.all, s.byKey[o.key()], s.byKind[o.kind()] = append(s.all, o), o, append(s.byKind[o.kind()], o)
}

// with returns a copy of s with objects. They replace those of the same names.
func (s *Set) with(objects map[key]*Object) *Set {
	out := NewSet(nil)
	out.source, out.unread, out.kinds = s.source, s.unread, s.kinds
	for _, o := range s.all {
		if objects[o.key()] == nil {
			out.add(o)
		}
	}
	for _, o := range objects {
		out.add(o)
	}
	return out
}

// Unread returns a line "kind: reason" for each kind that could not be read, sorted by kind.
func (s *Set) Unread() (out []string) {
	for _, kind := range slices.Sorted(maps.Keys(s.unread)) {
		out = append(out, kind+": "+s.unread[kind])
	}
	return out
}
