package components

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Any other kind of parameter can keep aggregated API servers from becoming ready.
func TestPolicyParametersAreNamespaces(t *testing.T) {
	for _, name := range cases() {
		objects, err := load(t, name).Objects()
		if err != nil {
			t.Fatal(err)
		}
		for _, o := range objects {
			if kind, found, _ := unstructured.NestedString(o.Object, "spec", "paramKind", "kind"); found && kind != "Namespace" {
				t.Errorf("%s: the policy %s takes a %s", name, o.GetName(), kind)
			}
		}
	}
}
