package diagnose

import (
	"bytes"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
)

// checkAddedFields suspects the fields that others have set in Slipway's own Services and workloads. A field that Slipway
// does not set is no difference from the cluster file, and an apply leaves it alone.
func checkAddedFields(e *Evidence) (out []*finding) {
	for i := range e.Services.Items {
		out = append(out, addedFields(e, "Service", &e.Services.Items[i])...)
	}
	for i := range e.Deployments.Items {
		out = append(out, addedFields(e, "Deployment", &e.Deployments.Items[i])...)
	}
	for i := range e.DaemonSets.Items {
		out = append(out, addedFields(e, "DaemonSet", &e.DaemonSets.Items[i])...)
	}
	return out
}

func addedFields(e *Evidence, title string, o metav1.Object) []*finding {
	isOwn := func(entry metav1.ManagedFieldsEntry) bool { return entry.Manager == kube.FieldManager }
	if !layout.IsOwnNamespace(o.GetNamespace()) || !slices.ContainsFunc(o.GetManagedFields(), isOwn) {
		return nil
	}
	var lines []string
	for _, entry := range o.GetManagedFields() {
		var set fieldpath.Set
		if isOwn(entry) || entry.FieldsV1 == nil || set.FromJSON(bytes.NewReader(entry.FieldsV1.GetRawBytes())) != nil {
			continue
		}
		for path := range set.Leaves().All() {
			// kubectl rollout restart sets an annotation.
			field := path.String()[1:]
			if !strings.HasPrefix(field, "spec.") || strings.Contains(field, ".metadata.annotations") {
				continue
			}
			// A field keeps its manager after an edit was undone. checkObjectDrift compares the declared fields by value.
			if !hasField(e.Specs[title+" "+id(o)], path[1:]) {
				lines = append(lines, entry.Manager+" has set "+field)
			}
		}
	}
	if len(lines) == 0 {
		return nil
	}
	return []*finding{suspect(cfg.of(addonOf(o.GetName())), "%s %s was edited", title, id(o)).seen(lines[:min(len(lines), 4)]...).
		fix("undo that edit: kubectl -n %s edit %s %s", o.GetNamespace(), strings.ToLower(title), o.GetName())}
}

// hasField reports whether the unstructured value v has a field at path. A list item may omit a key that has a
// default, such as a port's protocol.
func hasField(v any, path fieldpath.Path) bool {
	if v == nil || len(path) == 0 {
		return v != nil
	}
	if name := path[0].FieldName; name != nil {
		object, _ := v.(map[string]any)
		return hasField(object[*name], path[1:])
	}
	list, _ := v.([]any)
	return path[0].Key != nil && slices.ContainsFunc(list, func(item any) bool {
		object, _ := item.(map[string]any)
		for _, key := range *path[0].Key {
			if declared, ok := object[key.Name]; ok && !value.Equals(value.NewValueInterface(declared), key.Value) {
				return false
			}
		}
		return hasField(item, path[1:])
	})
}
