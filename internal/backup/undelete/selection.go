package undelete

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
)

// Selection selects objects by namespace, kind and name, as kubectl's arguments do. The zero value selects everything.
type Selection struct {
	Namespace string
	Names     []string // KIND/NAME, or KIND for all objects of a kind

	claims []key // those of the deleted volumes among Names
}

// notFoundError returns the error about something that was named and is not in the archive.
func notFoundError(what string) error {
	return exit.New(exit.Input, "the backup has no "+what, "check the name and -n, or use another backup: `slipway backup list` lists them")
}

// Lacks returns the first thing that sel names and past cannot bring back, or "". An object that was being deleted
// does not count.
func (sel Selection) Lacks(past, live *Set) string {
	isWhole := func(o *Object) bool {
		if o == nil || o.GetDeletionTimestamp() != nil {
			return false
		}
		return !slices.ContainsFunc(containers(o), func(k key) bool { return past.byKey[k] != nil && past.byKey[k].GetDeletionTimestamp() != nil })
	}
	if sel.Namespace != "" && !isWhole(past.byKey[key{namespaceKind, "", sel.Namespace}]) {
		return "namespace " + sel.Namespace
	}
	all, _ := sel.withDeletedVolumes(past, live)
	for _, name := range sel.Names {
		if !slices.ContainsFunc(all.all, func(o *Object) bool { return sel.matches(name, o) && isWhole(o) }) {
			return name
		}
	}
	return ""
}

// Filter returns the objects in s that sel selects. It returns an error if the namespace or a name matches nothing.
func (sel Selection) Filter(s *Set) ([]*Object, error) {
	if sel.Namespace != "" && s.byKey[key{namespaceKind, "", sel.Namespace}] == nil {
		return nil, notFoundError("namespace " + sel.Namespace)
	}
	for _, name := range sel.Names {
		if !slices.ContainsFunc(s.all, func(o *Object) bool { return sel.matches(name, o) }) {
			return nil, notFoundError(name)
		}
	}
	return slices.DeleteFunc(slices.Clone(s.all), func(o *Object) bool { return !sel.has(o) }), nil
}

func (sel Selection) has(o *Object) bool {
	return slices.Contains(sel.claims, o.key()) || sel.hasName(o.of, nameOf(o))
}

func (sel Selection) hasName(of *kube.Collection, o types.NamespacedName) bool {
	if len(sel.Names) > 0 {
		return slices.ContainsFunc(sel.Names, func(typed string) bool { return sel.matchesName(typed, of, o) })
	}
	isTheNamespace := of.Kind == namespaceKind && of.Resource.Group == "" && o.Name == sel.Namespace
	return sel.Namespace == "" || o.Namespace == sel.Namespace || isTheNamespace
}

// matches reports whether the argument typed names o.
func (sel Selection) matches(typed string, o *Object) bool {
	return sel.matchesName(typed, o.of, nameOf(o))
}

// matchesName is [Selection.matches] for the object o in of. As in kubectl, the namespace defaults to "default".
func (sel Selection) matchesName(typed string, of *kube.Collection, o types.NamespacedName) bool {
	_, name, one := strings.Cut(typed, "/")
	isInNamespace := o.Namespace == "" || o.Namespace == cmp.Or(sel.Namespace, metav1.NamespaceDefault)
	return namesKind(typed, of.Resource.Group, of.Names) && isInNamespace && (!one || name == o.Name)
}

// namesKind reports whether the argument typed is about the kind that has these names in that API group.
func namesKind(typed, group string, names []string) bool {
	kind, _, _ := strings.Cut(typed, "/")
	kind, typedGroup, grouped := strings.Cut(strings.ToLower(kind), ".")
	return slices.Contains(names, kind) && (!grouped || typedGroup == group)
}

// containers returns the keys of o's namespace and CustomResourceDefinition. Deleting either deletes o.
func containers(o *Object) []key {
	return []key{{namespaceKind, "", o.GetNamespace()}, {definitionKind, "", o.of.Resource.GroupResource().String()}}
}

// ownerIn returns o's owner in s, or nil.
func ownerIn(s *Set, o *Object, owner metav1.OwnerReference) *Object {
	kind := schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind).GroupKind().String()
	return cmp.Or(s.byKey[key{kind, o.GetNamespace(), owner.Name}], s.byKey[key{kind, "", owner.Name}])
}

// reachesInto reports whether o is in a namespace that sel does not name, and its owner is in none. A tenant can write
// such a reference, to have its objects and its namespace come back with those of others.
func (sel Selection) reachesInto(owner, o *Object) bool {
	return owner.GetNamespace() != o.GetNamespace() && o.GetNamespace() != sel.Namespace
}

// withDependents returns chosen, and the objects that would have been deleted along with them. It follows no owner
// for which [Selection.reachesInto] is true.
func (sel Selection) withDependents(past *Set, chosen []*Object) []*Object {
	dependents, has := map[key][]*Object{}, map[*Object]bool{}
	for _, o := range past.all {
		above := containers(o)
		for _, ref := range o.GetOwnerReferences() {
			if owner := ownerIn(past, o, ref); owner != nil && !sel.reachesInto(owner, o) {
				above = append(above, owner.key())
			}
		}
		for _, k := range above {
			dependents[k] = append(dependents[k], o)
		}
	}
	var out []*Object
	for queue := slices.Clone(chosen); len(queue) > 0; queue = queue[1:] {
		if o := queue[0]; !has[o] {
			has[o], out, queue = true, append(out, o), append(queue, dependents[o.key()]...)
		}
	}
	return out
}
