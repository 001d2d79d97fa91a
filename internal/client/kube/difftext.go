package kube

import (
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// renderDiff returns both versions of an object as YAML, and "" for nil. It hides the values of a Secret, but shows
// which of them change.
func renderDiff(before, after *unstructured.Unstructured) (was, will string, err error) {
	before, after = readable(before), readable(after)
	hideValues(before, after)
	if was, err = text(before); err != nil {
		return "", "", err
	}
	will, err = text(after)
	return was, will, err
}

func text(o *unstructured.Unstructured) (string, error) {
	if o == nil {
		return "", nil
	}
	out, err := yaml.Marshal(o.Object)
	return string(out), err
}

// readable is a copy without what the server keeps for itself.
func readable(o *unstructured.Unstructured) *unstructured.Unstructured {
	if o == nil {
		return nil
	}
	o = o.DeepCopy()
	stripServerFields(o)
	return o
}

// hideValues puts words in the place of a Secret's values. kubectl keeps a copy of them in an annotation.
func hideValues(before, after *unstructured.Unstructured) {
	values := func(o *unstructured.Unstructured, field string) map[string]any {
		if o == nil || o.GetKind() != "Secret" || o.GetAPIVersion() != "v1" {
			return nil
		}
		unstructured.RemoveNestedField(o.Object, "metadata", "annotations",
			"kubectl.kubernetes.io/last-applied-configuration")
		found, _ := o.Object[field].(map[string]any)
		return found
	}
	for _, field := range []string{"data", "stringData"} {
		was, will := values(before, field), values(after, field)
		for key, value := range will {
			will[key] = "(hidden)"
			if old, there := was[key]; there && !equality.Semantic.DeepEqual(old, value) {
				will[key] = "(hidden, another value)"
			}
		}
		for key := range was {
			was[key] = "(hidden)"
		}
	}
}
