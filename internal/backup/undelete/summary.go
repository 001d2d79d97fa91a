package undelete

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/client/kube"
)

// This file keeps the objects that only one side has from filling the memory. A plan is made from their summaries, and each
// is read again when it is written.

// hasData reports whether o is of a kind whose data can make most of a large cluster, and plays no part in a plan.
func hasData(o *Object) bool {
	group := o.GroupVersionKind().Group
	isCustom := strings.Contains(group, ".") && !strings.HasSuffix(group, ".k8s.io")
	return isCustom || o.kind() == "Secret" || o.kind() == "ConfigMap"
}

func isAppliedBySlipway(o *Object) bool {
	return o != nil && slices.Contains(kube.Appliers(o.Unstructured), kube.FieldManager)
}

// summarize deletes from o what only its creation needs.
func summarize(o *Object) {
	if !hasData(o) || isAppliedBySlipway(o) || len(claimsOf(nil, o)) > 0 {
		return
	}
	metadata := pick(o.table("metadata"), "name", "namespace", "uid", "creationTimestamp", "deletionTimestamp", "labels", "ownerReferences")
	if notes := pick(o.table("metadata", "annotations"), unfinished); len(notes) > 0 {
		metadata["annotations"] = notes
	}
	summary := pick(o.Object, "apiVersion", "kind")
	if summary["metadata"] = metadata; o.kind() == "Secret" {
		summary["type"] = o.get("type")
	}
	o.Object = summary
}

// pick returns a new map with those of names that from has.
func pick(from map[string]any, names ...string) map[string]any {
	picked := map[string]any{}
	for _, name := range names {
		if value, has := from[name]; has {
			picked[name] = value
		}
	}
	return picked
}

// mayBeSummary reports whether o, an object of s, needs [Set.whole].
func (s *Set) mayBeSummary(o *Object) bool { return s.source != nil && hasData(o) }

// whole returns o with all that [summarize] has deleted.
func (s *Set) whole(ctx context.Context, o *Object) (*Object, error) {
	if !s.mayBeSummary(o) {
		return o, nil
	}
	whole, err := s.source.Object(ctx, o.of.Resource, o.GetNamespace(), o.GetName())
	if whole == nil {
		return nil, cmp.Or(err, errors.New("the backup no longer shows it"))
	}
	return &Object{whole, o.of}, nil
}
