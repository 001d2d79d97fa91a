package undelete

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
)

// This file reads what differs between two sources. Both may be far larger than the memory, so it lists only metadata,
// and then fetches the objects that may differ. The sets that it returns lack the objects that are the same in both.

// Source reads the objects of a backup or of a cluster. [kube.Store] is one.
type Source interface {
	Resources(context.Context) ([]kube.StoredResource, error)
	EachMetadata(ctx context.Context, r schema.GroupVersionResource, namespace string, visit func(metav1.Object)) error
	EachObject(ctx context.Context, r schema.GroupVersionResource, namespace string, do func(*unstructured.Unstructured) error) error
	Object(ctx context.Context, r schema.GroupVersionResource, namespace, name string) (*unstructured.Unstructured, error)
}

// Comparison says what [Comparison.Read] reads.
type Comparison struct {
	Before    Source // nil for none
	After     Source
	Selection Selection
	Created   bool       // also read the objects that only After has, which [Diff] needs and [NewPlan] does not
	Sink      event.Sink // gets the progress
}

// How many resources are listed at a time, and how many objects of each are fetched at a time.
const parallelLists, parallelFetches = 4, 8

// Read returns the sets for [Diff] or [NewPlan]. They have the objects that differ, those that the selection names, the owners
// of these, and all of the few kinds that a plan consults.
func (c Comparison) Read(ctx context.Context) (before, after *Set, err error) {
	pairs := map[string]*pair{} // by kind
	for i, source := range []Source{c.Before, c.After} {
		if source == nil {
			continue
		}
		resources, err := source.Resources(ctx)
		if err != nil {
			return nil, nil, err
		}
		for _, r := range resources {
			s := side{source: source, resource: r}
			kind := s.kind()
			pairs[kind] = cmp.Or(pairs[kind], &pair{kind: kind, namespaced: r.Namespaced})
			pairs[kind].sides[i] = s
		}
	}
	count := event.Counter(c.Sink, "objects", 0)
	inOrder := slices.SortedFunc(maps.Values(pairs), func(a, b *pair) int { return cmp.Compare(a.kind, b.kind) })
	inParallel(parallelLists, inOrder, func(p *pair) { c.readPair(ctx, p, count) })
	c.readOwners(ctx, pairs)
	before, after = setOf(inOrder, 0), setOf(inOrder, 1)
	before.source = c.Before
	return before, after, ctx.Err()
}

func inParallel[T any](limit int, all []T, do func(T)) {
	var group errgroup.Group
	group.SetLimit(limit)
	for _, one := range all {
		group.Go(func() error {
			defer exit.OnPanic()
			do(one)
			return nil
		})
	}
	_ = group.Wait() // none fails
}

// pair is one kind in both sources.
type pair struct {
	kind       string
	namespaced bool
	sides      [2]side // before and after

	mu   sync.Mutex // guards held, and the collections of the sides
	held map[types.NamespacedName]bool
}

// side is one kind in one source. It is zero if the source lacks the kind.
type side struct {
	source   Source
	resource kube.StoredResource
	kube.Collection
}

// setOf returns the objects that were read from one side of pairs.
func setOf(pairs []*pair, side int) *Set {
	var all []kube.Collection
	for _, p := range pairs {
		if s := p.sides[side]; s.source != nil {
			slices.SortFunc(s.Objects, func(a, b *unstructured.Unstructured) int { return compareNames(nameOf(a), nameOf(b)) })
			all = append(all, s.Collection)
		}
	}
	return NewSet(all)
}

func nameOf(o metav1.Object) types.NamespacedName {
	return types.NamespacedName{Namespace: o.GetNamespace(), Name: o.GetName()}
}

func compareNames(a, b types.NamespacedName) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// isConsulted reports whether a plan looks at objects of this kind although they have not changed.
func isConsulted(kind string) bool {
	return slices.Contains([]string{
		namespaceKind, claimKind, volumeKind, classKind, "Service", "Node", "RoleBinding.rbac.authorization.k8s.io",
	}, kind)
}

// list calls read with one version after the other, until it succeeds. Without its webhook, a custom resource can be read
// only as it is stored. It begins with the version like, if s has that.
func (s *side) list(like string, read func(schema.GroupVersionResource) error) {
	versions := slices.Clone(s.resource.Versions)
	if i := slices.Index(versions, like); i > 0 {
		versions[0], versions[i] = versions[i], versions[0]
	}
	for _, version := range versions {
		s.Collection = kube.Collection{Resource: s.resource.WithVersion(version), Kind: s.resource.Kind, Names: s.resource.Names}
		err := read(s.Resource)
		if err == nil {
			return
		}
		s.Objects, s.ListError = nil, err.Error()
	}
}

// stamp tells whether an object was written, without its content.
type stamp struct {
	version   uint64 // a hash of its UID and its resourceVersion; 0 if there is no such object
	generated bool
}

func stampOf(seed maphash.Seed, kind string, o metav1.Object) stamp {
	// A restore with other tools can give a revision to a second write. That one has another time.
	identity := fmt.Sprint(o.GetUID(), o.GetResourceVersion(), o.GetGeneration())
	for _, fields := range o.GetManagedFields() {
		if fields.Time != nil {
			identity += strconv.FormatInt(fields.Time.Unix(), 10)
		}
	}
	return stamp{maphash.String(seed, identity) | 1, isGenerated(kind, o)}
}

func (s stamp) matters() bool { return s.version != 0 && !s.generated }

// readPair reads the objects of one kind. count is called for each that it sees.
func (c Comparison) readPair(ctx context.Context, p *pair, count func()) {
	namespace := c.Selection.Namespace
	if !p.namespaced || p.kind == "Service" { // their addresses and ports are the whole cluster's
		namespace = ""
	}
	p.held = map[types.NamespacedName]bool{}
	seed, stamps := maphash.MakeSeed(), map[types.NamespacedName][2]stamp{}
	for i := range p.sides {
		s := &p.sides[i]
		s.list(p.sides[0].Resource.Version, func(r schema.GroupVersionResource) error {
			if isConsulted(p.kind) {
				return s.source.EachObject(ctx, r, namespace, func(o *unstructured.Unstructured) error {
					s.Objects = append(s.Objects, o)
					return nil
				})
			}
			return s.source.EachMetadata(ctx, r, namespace, func(o metav1.Object) {
				both := stamps[nameOf(o)]
				both[i] = stampOf(seed, p.kind, o)
				stamps[nameOf(o)] = both
				count()
			})
		})
	}
	named := c.Selection.named(&p.sides[0].Collection, stamps)
	var differing []types.NamespacedName
	for name, both := range stamps {
		isWanted := both[0].version != 0 || c.Created
		if isWanted && both[0] != both[1] && (both[0].matters() || both[1].matters()) {
			differing = append(differing, name)
		}
	}
	inParallel(parallelFetches, named, func(name types.NamespacedName) { p.hold(name, p.fetch(ctx, name, stamps[name])) })
	inParallel(parallelFetches, differing, func(name types.NamespacedName) {
		if both := p.fetch(ctx, name, stamps[name]); !p.areAlike(both) {
			p.hold(name, both)
		}
		count()
	})
}

// named returns an object of the archive for each name of sel that matches any. If it can, it takes one that is not generated.
func (sel Selection) named(of *kube.Collection, stamps map[types.NamespacedName][2]stamp) (all []types.NamespacedName) {
	for _, typed := range sel.Names {
		var found []types.NamespacedName
		for name, both := range stamps {
			if both[0].version != 0 && sel.matchesName(typed, of, name) {
				if found = []types.NamespacedName{name}; both[0].matters() {
					break
				}
			}
		}
		all = append(all, found...)
	}
	return all
}

// fetch returns the named object of each side that has a stamp of it, or nil. A failure makes that side unread.
func (p *pair) fetch(ctx context.Context, name types.NamespacedName, stamps [2]stamp) (both [2]*unstructured.Unstructured) {
	for i := range p.sides {
		s := &p.sides[i]
		if s.source == nil || stamps[i].version == 0 || p.isUnread(s) {
			continue
		}
		var err error
		if both[i], err = s.source.Object(ctx, s.Resource, name.Namespace, name.Name); err != nil {
			p.mu.Lock()
			s.ListError = err.Error()
			p.mu.Unlock()
		}
	}
	return both
}

func (p *pair) isUnread(s *side) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return s.ListError != ""
}

// areAlike reports whether neither a diff nor a plan would mention these objects.
func (p *pair) areAlike(both [2]*unstructured.Unstructured) bool {
	if both[0] == nil || both[1] == nil {
		return false
	}
	isBusy := both[1].GetDeletionTimestamp() != nil || both[1].GetAnnotations()[unfinished] != ""
	return !isBusy && same(declared(&Object{Unstructured: both[0]}), declared(&Object{Unstructured: both[1]}))
}

// hold keeps the objects, once. Of one that only one side has, it keeps a summary.
func (p *pair) hold(name types.NamespacedName, both [2]*unstructured.Unstructured) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held[name] {
		return
	}
	p.held[name] = true
	for i, o := range both {
		if o == nil {
			continue
		}
		if both[1-i] == nil {
			summarize(&Object{Unstructured: o})
		}
		p.sides[i].Objects = append(p.sides[i].Objects, o)
	}
}

// readOwners adds the owners and the definitions of the objects from the archive, and theirs in turn.
func (c Comparison) readOwners(ctx context.Context, pairs map[string]*pair) {
	asked := map[key]bool{}
	for {
		var missing []key
		for _, p := range pairs {
			for _, o := range p.sides[0].Objects {
				for _, k := range above(pairs, &Object{o, &p.sides[0].Collection}) {
					if !asked[k] && !pairs[k.kind].held[k.namespacedName()] {
						asked[k], missing = true, append(missing, k)
					}
				}
			}
		}
		if len(missing) == 0 {
			return
		}
		inParallel(parallelFetches, missing, func(k key) {
			p, name := pairs[k.kind], k.namespacedName()
			p.hold(name, p.fetch(ctx, name, [2]stamp{{version: 1}, {version: 1}}))
		})
	}
}

// above returns the keys of o's owners and of its definition, unless their kinds are unknown or read whole.
func above(pairs map[string]*pair, o *Object) []key {
	all := containers(o)
	for _, ref := range o.GetOwnerReferences() {
		k := key{schema.FromAPIVersionAndKind(ref.APIVersion, ref.Kind).GroupKind().String(), "", ref.Name}
		if p := pairs[k.kind]; p != nil && p.namespaced {
			k.namespace = o.GetNamespace()
		}
		all = append(all, k)
	}
	return slices.DeleteFunc(all, func(k key) bool {
		p := pairs[k.kind]
		// A tenant can write any name into a reference, and the API refuses some.
		isValid := k.name != "" && len(rest.IsValidPathSegmentName(k.name)) == 0
		return p == nil || isConsulted(k.kind) || p.namespaced != (k.namespace != "") || !isValid
	})
}

func (k key) namespacedName() types.NamespacedName {
	return types.NamespacedName{Namespace: k.namespace, Name: k.name}
}
