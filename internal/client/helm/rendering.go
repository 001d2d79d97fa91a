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
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"
)

// Rendering holds the objects of a chart.
type Rendering struct {
	Objects []*unstructured.Unstructured // belong to the release
	Hooks   []*unstructured.Unstructured // are created at events of the release
	CRDs    []*unstructured.Unstructured // come from crds folders, and belong to no release
	Kept    []*unstructured.Unstructured // those of Objects that an uninstallation leaves
}

// ParseRendering parses the output of helm template, or the manifest of a release. Its errors quote nothing.
func ParseRendering(text string) (r Rendering, err error) {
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
		if m := sourceComment.FindSubmatch(document); m != nil { // only the first document of a file in crds has this comment
			inCRDs = isInCRDs(string(m[1]))
		}
		// Helm sorts whole documents: the annotations of a List count here, and those of its items do not.
		whole := &unstructured.Unstructured{Object: fields}
		objects, events := expandList(whole), annotation(whole, hookAnnotation)
		switch {
		case inCRDs:
			r.CRDs = append(r.CRDs, objects...)
		case events != "":
			for _, o := range objects {
				o.SetAnnotations(labels.Merge(o.GetAnnotations(), labels.Set{hookAnnotation: events}))
			}
			r.Hooks = append(r.Hooks, objects...)
		case IsKept(whole):
			r.Objects, r.Kept = append(r.Objects, objects...), append(r.Kept, objects...)
		default:
			r.Objects = append(r.Objects, objects...)
		}
	}
}

// ParseOutput parses what helm template has printed for a. A file in a crds folder is often the output of helm template
// itself. Its own "# Source:" comments must not be taken for Helm's.
func (a *Archive) ParseOutput(text string) (Rendering, error) {
	for name, content := range a.files {
		if file := strings.TrimSpace(string(content)); isInCRDs("chart/" + name) {
			text = strings.ReplaceAll(text, file, sourceComment.ReplaceAllString(file, "#"))
		}
	}
	return ParseRendering(text)
}

var (
	sourceComment = regexp.MustCompile(`(?m)^# Source: (.*)$`)
	// isInCRDs takes a path that starts with the chart's name.
	isInCRDs = regexp.MustCompile(`^[^/]+(/charts/[^/]+)*/crds/`).MatchString
)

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

// FormatManifest returns objects as the manifest of a revision.
func FormatManifest(objects []*unstructured.Unstructured) (string, error) {
	var manifest strings.Builder
	for _, o := range objects {
		text, err := yaml.Marshal(o.Object)
		if err != nil {
			return "", err
		}
		manifest.WriteString("---\n" + string(text))
	}
	return manifest.String(), nil
}

const hookAnnotation = "helm.sh/hook"

// PolicyAnnotation is the annotation that [IsKept] reads.
const PolicyAnnotation = "helm.sh/resource-policy"

// annotation returns one annotation of o, even if others are null or no strings.
func annotation(o *unstructured.Unstructured, name string) string {
	value, _, _ := unstructured.NestedString(o.Object, "metadata", "annotations", name)
	return value
}

// HooksOf returns the hooks that run before or after the operation: "install", "upgrade", "rollback" or "delete".
func (r Rendering) HooksOf(operation string) []*unstructured.Unstructured {
	return slices.DeleteFunc(slices.Clone(r.Hooks), func(o *unstructured.Unstructured) bool {
		return !strings.Contains(strings.ToLower(annotation(o, hookAnnotation)), "-"+operation)
	})
}

// IsKept reports whether o has the annotation with which Helm does not delete it. An upgrade accepts no other
// spelling.
func IsKept(o *unstructured.Unstructured) bool {
	return annotation(o, PolicyAnnotation) == "keep"
}
