package components

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
)

// ownKind marks kinds of objects that Slipway has given to the API.
func ownKind() map[string]string {
	return map[string]string{"app.kubernetes.io/managed-by": "slipway"}
}

// namedCRDs returns MetalLB's CRDs with only their names and Slipway's label. CRDs without the label belong to a MetalLB
// that the user has installed.
func namedCRDs() (out []*unstructured.Unstructured) {
	for _, plural := range []string{
		"bfdprofiles", "bgpadvertisements", "bgppeers", "communities", "configurationstates", "ipaddresspools", "l2advertisements",
		"servicebgpstatuses", "servicel2statuses",
	} {
		crd := object("apiextensions.k8s.io/v1", "CustomResourceDefinition", "", plural+".metallb.io")
		crd.SetLabels(ownKind())
		out = append(out, crd)
	}
	return out
}

// bundledCRDs decodes the CRDs of the bundle. It accepts only those of namedCRDs, because Slipway could never remove others.
func (in *Input) bundledCRDs() (out []runtime.Object, err error) {
	known := namedCRDs()
	for documents := utilyaml.NewYAMLOrJSONDecoder(strings.NewReader(in.Payload.CRDs), 4096); ; {
		crd := new(unstructured.Unstructured)
		if err := documents.Decode(&crd.Object); errors.Is(err, io.EOF) {
			return out, nil
		} else if err != nil {
			return nil, fmt.Errorf("read the bundle's CRDs: %w", err)
		}
		if len(crd.Object) == 0 {
			continue
		}
		if !slices.ContainsFunc(known, func(k *unstructured.Unstructured) bool {
			return k.GroupVersionKind() == crd.GroupVersionKind() && k.GetName() == crd.GetName()
		}) {
			return nil, fmt.Errorf("the bundle holds %.60q %.100q, expected only the CRDs of MetalLB that this slipway knows: use a newer Slipway, or build the bundle with this one",
				crd.GetKind(), crd.GetName())
		}
		crd.SetLabels(ownKind())
		out = append(out, crd)
	}
}
