package undelete

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/plan"
)

func isLocal(volume *Object) bool {
	return volume.GetAnnotations()["pv.kubernetes.io/provisioned-by"] == layout.LocalProvisioner
}

func isBeingErased(volume *Object) bool { return volume.GetAnnotations()[layout.EraseAnnotation] != "" }

// foundOn returns the node on which a restore has found volume, or "". Only that node says whose volume it is.
func foundOn(volume *Object) string { return volume.GetAnnotations()[layout.FoundAnnotation] }

// keepsData reports whether nothing erases the data of volume while its object stays as it is.
func (p *Plan) keepsData(volume *Object) bool {
	if retained(volume) || holderUID(volume) == "" {
		return true
	}
	hasProvisioner := p.live.unread[classKind] != "" ||
		slices.ContainsFunc(p.live.byKind[classKind], func(class *Object) bool { return class.text("provisioner") == layout.LocalProvisioner })
	isKept := volume.GetAnnotations()[layout.KeptAnnotation] != "" // an older provisioner erases it without a mark
	return isLocal(volume) && !isBeingErased(volume) && (isKept || !hasProvisioner)
}

// deletedVolumes returns the local volumes that have lost their claims in namespace, or in any with "". The oldest is first.
func deletedVolumes(live *Set, namespace string) (out []*Object) {
	for _, v := range live.byKind[volumeKind] {
		claim := holder(v)
		isSelected := claim.name != "" && (namespace == "" || claim.namespace == namespace)
		if isLocal(v) && isSelected && v.text("status", "phase") != string(corev1.VolumeBound) {
			out = append(out, v)
		}
	}
	slices.SortStableFunc(out, func(a, b *Object) int { return a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time) })
	return out
}

// withDeletedVolumes returns past with the claims that deleted volumes need, and their namespaces: for each volume that
// sel names, and for each whose claim is younger than past. The new selection has the claims of the named ones.
func (sel Selection) withDeletedVolumes(past, live *Set) (*Set, Selection) {
	added, named := map[key]*Object{}, map[key]bool{}
	deleted, count := deletedVolumes(live, sel.Namespace), map[key]int{}
	for _, v := range deleted {
		count[holder(v)]++
	}
	for _, v := range deleted {
		k, namespace := holder(v), key{namespaceKind, "", holder(v).namespace}
		isNamed := slices.ContainsFunc(sel.Names, func(name string) bool { return strings.Contains(name, "/") && sel.matches(name, v) })
		// A namespace of the same name may be somebody else's.
		isHandedOn := live.byKey[namespace] != nil && live.byKey[namespace].GetCreationTimestamp().After(v.GetCreationTimestamp().Time)
		// The date of a found volume does not tell which of several is the newest, and Slipway's own pods trust no node.
		needsName := foundOn(v) != "" && (count[k] > 1 || layout.IsOwnNamespace(k.namespace))
		isYoung := cmp.Or(past.byKey[v.key()], past.byKey[k], live.byKey[k]) == nil && !isHandedOn && !needsName
		if !isNamed && (!isYoung || named[k]) {
			continue
		}
		if was := past.byKey[k]; was != nil && was.text("spec", "volumeName") == v.GetName() && !excluded(past, was) {
			added[k] = was.copy()
		} else {
			added[k] = invent(live, k, claimSpec(v))
		}
		added[k].SetUID(types.UID(holderUID(v)))
		added[v.key()] = v
		if was := past.byKey[namespace]; was == nil || excluded(past, was) {
			added[namespace] = cmp.Or(live.byKey[namespace], invent(live, namespace, map[string]any{}))
		}
		if named[k] = isNamed; isNamed {
			sel.claims = append(sel.claims, k)
		}
	}
	return past.with(added), sel
}

// claimSpec returns the spec of a claim that fits volume.
func claimSpec(volume *Object) map[string]any {
	spec := volume.copy().table("spec")
	return map[string]any{
		"volumeName": volume.GetName(), "storageClassName": volume.text("spec", "storageClassName"),
		"accessModes": spec["accessModes"], "resources": map[string]any{"requests": spec["capacity"]},
	}
}

// invent returns an object of the core API that no backup has.
func invent(live *Set, k key, spec map[string]any) *Object {
	o := &Object{&unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": k.kind, "spec": spec}}, live.kinds[k.kind]}
	o.SetNamespace(k.namespace)
	o.SetName(k.name)
	return o
}

func (o *Object) isInvented() bool { return o.get("metadata", "creationTimestamp") == nil }

// DeletedVolumes returns the deleted volumes of the selected namespace that the plan does not bind again.
func (p *Plan) DeletedVolumes() (out []plan.DeletedVolume) {
	for _, v := range deletedVolumes(p.live, p.namespace) {
		if s := p.byKey[v.key()]; (s == nil || s.Action != plan.Rebind) && !isBeingErased(v) {
			out = append(out, plan.DeletedVolume{Name: v.GetName(), Namespace: holder(v).namespace, Claim: holder(v).name})
		}
	}
	return out
}
