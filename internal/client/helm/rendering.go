package helm

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
)

// Rendering holds the objects of a chart.
type Rendering struct {
	Objects []*unstructured.Unstructured // belong to the release
	Hooks   []*unstructured.Unstructured // are created at events of the release
	CRDs    []*unstructured.Unstructured // come from crds folders, and belong to no release
}

// ParseRendering parses the output of helm template, or the manifest of a release. Its errors quote nothing.
func ParseRendering(text string) (r Rendering, err error) {
	source := regexp.MustCompile(`(?m)^# Source: (.*)$`)
	crdFile := regexp.MustCompile(`^[^/]+(/charts/[^/]+)*/crds/`)
	documents, inCRDs := utilyaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text+"\n"))), false
	for n := 1; ; n++ {
		document, err := documents.Read()
		if errors.Is(err, io.EOF) {
			return r, nil
		}
		var fields map[string]any
		if err != nil || utilyaml.Unmarshal(document, &fields) != nil {
			return r, fmt.Errorf("document %d of the chart's objects is no YAML map", n)
		}
		if m := source.FindSubmatch(document); m != nil { // only the first document of a file in crds has this comment
			inCRDs = crdFile.Match(m[1])
		}
		for _, o := range expandList(&unstructured.Unstructured{Object: fields}) {
			switch {
			case inCRDs:
				r.CRDs = append(r.CRDs, o)
			case annotation(o, hookAnnotation) != "":
				r.Hooks = append(r.Hooks, o)
			default:
				r.Objects = append(r.Objects, o)
			}
		}
	}
}

// expandList returns the items of a List, nothing for an empty document, and otherwise o.
func expandList(o *unstructured.Unstructured) (items []*unstructured.Unstructured) {
	if o.GetKind() == "" {
		return nil
	}
	collect := func(item runtime.Object) error {
		items = append(items, item.(*unstructured.Unstructured))
		return nil
	}
	if !o.IsList() || o.EachListItem(collect) != nil {
		return []*unstructured.Unstructured{o}
	}
	return items
}

const hookAnnotation = "helm.sh/hook"

// annotation returns one annotation of o, even if others are null or no strings.
func annotation(o *unstructured.Unstructured, name string) string {
	value, _, _ := unstructured.NestedString(o.Object, "metadata", "annotations", name)
	return strings.ToLower(value)
}

// HooksOf returns the hooks that run before or after the operation: "install", "upgrade", "rollback" or "delete".
func (r Rendering) HooksOf(operation string) []*unstructured.Unstructured {
	return slices.DeleteFunc(slices.Clone(r.Hooks), func(o *unstructured.Unstructured) bool {
		return !strings.Contains(annotation(o, hookAnnotation), "-"+operation)
	})
}

// IsKept reports whether o has the annotation with which Helm does not delete it.
func IsKept(o *unstructured.Unstructured) bool {
	return annotation(o, "helm.sh/resource-policy") == "keep"
}
