package diagnose

import (
	"bytes"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
)

// checkAddedFields suspects the fields that others have set in Slipway's own Services and workloads. A field that Slipway
// does not set is no difference from the cluster file, and an apply leaves it alone.
func checkAddedFields(e *Evidence) (out []*finding) {
	for i := range e.Services.Items {
		out = append(out, addedFields("Service", &e.Services.Items[i])...)
	}
	for i := range e.Deployments.Items {
		out = append(out, addedFields("Deployment", &e.Deployments.Items[i])...)
	}
	for i := range e.DaemonSets.Items {
		out = append(out, addedFields("DaemonSet", &e.DaemonSets.Items[i])...)
	}
	return out
}

func addedFields(title string, o metav1.Object) []*finding {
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
			if field := path.String()[1:]; strings.HasPrefix(field, "spec.") && !strings.Contains(field, ".metadata.annotations") {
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
