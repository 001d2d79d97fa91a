package manifests

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/usermanifest"
	"github.com/slipway/slipway/internal/plan"
)

// removedObject is a live object that the manifests no longer declare.
type removedObject struct {
	*unstructured.Unstructured
	whyKept string // why it is not deleted; "" if it is
	late    bool   // the next apply deletes it: it was in no plan that the operator has seen, or a failure holds it back
}

// findRemoved finds the live objects that the manifests no longer declare. If a kind cannot be listed, for example
// because its webhook is down, it warns and leaves that kind to a later apply.
func (m *Manifests) findRemoved(ctx context.Context, client *kube.Client, kinds []schema.GroupKind, p *plan.Plan) error {
	m.removed, m.unlisted = nil, nil
	declared := map[string]bool{}
	for _, o := range m.objects {
		declared[usermanifest.Key(o.Unstructured)] = true
	}
	for _, kind := range kinds {
		members, err := m.owned.listMembers(ctx, client, kind, declared)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			m.unlisted = append(m.unlisted, kind)
			p.Warnings = append(p.Warnings,
				fmt.Sprintf("objects of kind %s that left your manifests stay for now, "+
					"since the API cannot list them: %s", kind, err))
		}
		for _, o := range members {
			key := usermanifest.Key(o)
			uid, listed := m.owned.uids[key]
			if declared[key] {
				m.owned.uids[key] = o.GetUID()
				continue
			}
			if listed && uid != o.GetUID() && o.GetDeletionTimestamp() == nil && (!m.owned.owns(o) || otherOwner(o) != "") {
				p.Warnings = append(p.Warnings,
					kube.ID(o)+" left your manifests, but somebody has created it again or taken it over. "+
						"Slipway does not delete it, and forgets it. To delete it: "+deleteCommand(o))
			}
			if !m.owned.owns(o) {
				continue
			}
			l := removedObject{Unstructured: o, whyKept: m.whyKept(o)}
			if o.GetDeletionTimestamp() == nil || l.whyKept == "" && awaitsFinalizers(o) {
				// An interrupted apply may have begun to delete it
				m.removed = append(m.removed, l)
			}
			if m.owned.enforces(o) {
				p.Warnings = append(p.Warnings, deletionWarnings(o)...)
				if why := otherOwner(o); why != "" && o.GetDeletionTimestamp() == nil {
					m.Disputes = append(m.Disputes, dispute{o, "deleted, although " + why})
				}
			}
		}
	}
	m.owned.keepNeeded(m.removed)
	return nil
}

// listMembers returns the objects of a kind that have the label of the set, and the undeclared ones that only the
// inventory names.
func (own *ownership) listMembers(
	ctx context.Context, client *kube.Client, kind schema.GroupKind, declared map[string]bool,
) ([]*unstructured.Unstructured, error) {
	members, err := client.ListByLabel(ctx, kind, partOf, setID())
	if err != nil {
		return nil, err
	}
	for _, key := range slices.Sorted(maps.Keys(own.uids)) {
		its, namespace, name := parseKey(key)
		if its != kind || declared[key] || slices.ContainsFunc(members, func(o *unstructured.Unstructured) bool {
			return usermanifest.Key(o) == key
		}) {
			continue
		}
		o, err := client.GetByName(ctx, kind, namespace, name)
		if err != nil {
			return nil, err
		}
		if o != nil {
			members = append(members, o)
		}
	}
	return members, nil
}

// deleteCommand returns the kubectl command that deletes o.
func deleteCommand(o *unstructured.Unstructured) string {
	command := "kubectl delete " + strings.ToLower(o.GroupVersionKind().GroupKind().String()) + " " + o.GetName()
	if o.GetNamespace() != "" {
		command += " -n " + o.GetNamespace()
	}
	return command
}

// deletionWarnings says what others have done to keep o, which is deleted all the same.
func deletionWarnings(o *unstructured.Unstructured) (warnings []string) {
	why := otherOwner(o)
	if o.GetLabels()[partOf] != setID() {
		why = "its label " + partOf + " was removed"
	}
	if why != "" {
		warnings = append(warnings, fmt.Sprintf("%s is deleted, although %s. %s", kube.ID(o), why, handOverRemedy(o)))
	}
	if finalizers := o.GetFinalizers(); len(finalizers) > 0 {
		warnings = append(warnings,
			fmt.Sprintf("%s stays in effect after its deletion until its finalizers %q are removed", kube.ID(o), finalizers))
	}
	return warnings
}

// otherOwner returns a phrase that names who else owns or has applied o, according to its metadata, or "" if nobody
// has.
func otherOwner(o *unstructured.Unstructured) string {
	if owner := metav1.GetControllerOf(o); owner != nil {
		return owner.Kind + " " + owner.Name + " owns it"
	}
	others := slices.DeleteFunc(kube.Appliers(o), func(name string) bool { return name == kube.ManifestFieldManager })
	if len(others) > 0 {
		return strings.Join(others, " and ") + " has applied it, too"
	}
	return ""
}

// awaitsFinalizers reports whether a controller may have to finalize o. The controller must run until then, so the
// deletion of o is waited for.
func awaitsFinalizers(o *unstructured.Unstructured) bool { return isCustom(o) || isDefinition(o) }

// whyKept returns why an object that left the manifests is not deleted: another tool owns it, or a declared object
// needs it. It returns "" if the object is deleted.
func (m *Manifests) whyKept(o *unstructured.Unstructured) string {
	if why := otherOwner(o); why != "" && !m.owned.enforces(o) {
		return why
	}
	for _, d := range m.objects {
		if needs(d.Unstructured, o) {
			return d.GetKind() + " " + d.GetName() + " in " + d.File + " needs it"
		}
	}
	return ""
}

// needs reports whether of is the Namespace of o, or the CustomResourceDefinition of its kind.
func needs(o, of *unstructured.Unstructured) bool {
	group, _, _ := unstructured.NestedString(of.Object, "spec", "group")
	kind, _, _ := unstructured.NestedString(of.Object, "spec", "names", "kind")
	return isNamespace(of) && o.GetNamespace() == of.GetName() ||
		isDefinition(of) && o.GroupVersionKind().GroupKind() == schema.GroupKind{Group: group, Kind: kind}
}

// keepNeeded keeps the namespaces and definitions that other kept objects need. Otherwise objects that were handed over
// to another tool would be deleted with their namespace. An object that a tenant can write keeps nothing.
func (own *ownership) keepNeeded(left []removedObject) {
	for i, l := range left {
		for _, other := range left {
			if l.whyKept == "" && other.whyKept != "" && own.trusts(other.Unstructured) && needs(other.Unstructured, l.Unstructured) {
				left[i].whyKept = kube.ID(other.Unstructured) + " stays, and needs it"
				break
			}
		}
	}
}

func isNamespace(o *unstructured.Unstructured) bool {
	return o.GroupVersionKind().GroupKind() == schema.GroupKind{Kind: "Namespace"}
}

func isDefinition(o *unstructured.Unstructured) bool {
	return o.GroupVersionKind().GroupKind() == schema.GroupKind{Group: "apiextensions.k8s.io",
		Kind: "CustomResourceDefinition"}
}

// isCustom reports whether the kind of o is not built into Kubernetes.
func isCustom(o *unstructured.Unstructured) bool {
	group := o.GroupVersionKind().Group
	return !isDefinition(o) && group != "apiregistration.k8s.io" && !scheme.Scheme.IsGroupRegistered(group)
}

// Deletions returns the IDs of the objects that left the manifests and are deleted.
func (m *Manifests) Deletions() (ids []string) {
	for _, l := range m.removed {
		if l.whyKept == "" && l.GetDeletionTimestamp() == nil {
			ids = append(ids, kube.ID(l.Unstructured))
		}
	}
	return ids
}
