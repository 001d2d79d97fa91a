// Package usermanifest reads the user's own Kubernetes objects from YAML files and kustomize directories. It reads
// local files only.
package usermanifest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"
)

// Object is a Kubernetes object from the user's manifests, with its position there.
type Object struct {
	*unstructured.Unstructured
	Place
}

// Place is a position in the user's manifests: a file and a line.
type Place struct {
	File string
	Line int // from 1; 0 if only the file is known
}

// String returns "FILE line N", or only the file if the line is unknown.
func (p Place) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s line %d", p.File, p.Line)
}

// Problem is an error in the user's manifests. It quotes no values, because they may be secrets.
type Problem struct {
	Place        // File is "" if the path itself is wrong
	Path  int    // index of the path that led there
	What  string // headline
	To    string // what was expected and what to do, in sentences
}

// reader collects what the paths lead to.
type reader struct {
	home     string                   // folder of the cluster file
	shown    func(path string) string // how messages name a file
	path     int                      // index of the one at hand
	roots    []string                 // folders that a kustomization may build on
	read     map[string]bool          // files that were read: two patterns may match the same one
	first    map[string]Object
	objects  []Object
	problems []Problem
}

// Read returns the objects at paths in order, and the problems found in them. The objects may be applied only if there
// are no problems. Each path is an absolute file, glob pattern or kustomize directory. home is the directory of the
// cluster file. shown converts a path to the name that messages use.
func Read(home string, paths []string, shown func(path string) string) ([]Object, []Problem) {
	r := &reader{home: home, shown: shown, read: map[string]bool{}, first: map[string]Object{}}
	for i, path := range paths {
		r.path = i
		r.find(path)
	}
	return r.objects, r.problems
}

func (r *reader) refuse(at Place, what, to string, args ...any) {
	r.problems = append(r.problems, Problem{Place: at, Path: r.path, What: what, To: fmt.Sprintf(to, args...)})
}

// add takes one object in, unless it was declared before.
func (r *reader) add(o Object) {
	key := Key(o.Unstructured)
	if other, twice := r.first[key]; twice {
		r.refuse(o.Place, "Object declared twice", "%s %s is declared in %s, too. Remove one of them.", o.GetKind(), o.GetName(), other.Place)
		return
	}
	r.first[key] = o
	r.objects = append(r.objects, o)
}

// Key returns a string that identifies an object by group, kind, namespace and name. It ignores the API version, and
// treats the namespace "default" as empty.
func Key(o *unstructured.Unstructured) string {
	namespace := o.GetNamespace()
	if namespace == "default" {
		namespace = ""
	}
	return o.GroupVersionKind().GroupKind().String() + " " + namespace + "/" + o.GetName()
}

// object takes in what a document holds: an object, or a list of them.
func (r *reader) object(d document, content any) {
	at := Place{File: d.file, Line: d.head}
	fields, ok := content.(map[string]any)
	if !ok {
		r.refuse(at, "Not an object", "Expected a Kubernetes object, with apiVersion, kind and metadata.")
		return
	}
	o := &unstructured.Unstructured{Object: fields}
	if items, isList := fields["items"].([]any); isList && strings.HasSuffix(o.GetKind(), "List") {
		for _, item := range items {
			r.object(d, item)
		}
		return
	}
	name, _, _ := unstructured.NestedString(fields, "metadata", "name") // "" where it is none
	switch {
	case o.GetKind() == "":
		r.refuse(at, "Object without a kind", "Set apiVersion and kind, such as apps/v1 and Deployment.")
	case o.GetAPIVersion() == "":
		r.refuse(at, "Object without an apiVersion", "Set the apiVersion of this %s.", o.GetKind())
	case name == "" && o.GetGenerateName() != "":
		r.refuse(d.find("generateName"), "Object without a name", "Each apply would create another %s. Set metadata.name instead of generateName.", o.GetKind())
	case name == "":
		r.refuse(at, "Object without a name", "Set metadata.name of this %s.", o.GetKind())
	case r.strict(d, o):
		normalise(o)
		r.add(Object{o, at})
	}
}

// strict refuses settings that Kubernetes does not know, or that have another type there. Kinds that the cluster gets
// from its users are checked by its API server.
func (r *reader) strict(d document, o *unstructured.Unstructured) bool {
	text, err := json.Marshal(o.Object)
	if err == nil && scheme.Scheme.Recognizes(o.GroupVersionKind()) {
		_, _, err = serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer().Decode(text, nil, nil)
	}
	if err == nil {
		return true
	}
	at, said := Place{File: d.file, Line: d.head}, err.Error()
	if m := regexp.MustCompile(`(?:unknown field "|Go struct field )[^" ]*?(\w+)(?:"| of type)`).FindStringSubmatch(said); m != nil {
		at = d.find(m[1])
	}
	for _, before := range []string{"strict decoding error: ", " cannot be handled as a " + o.GetKind() + ": ", "json: "} {
		if _, after, found := strings.Cut(said, before); found {
			said = after
		}
	}
	r.refuse(at, "Bad "+o.GetKind(), "%s: %s.", o.GetName(), said)
	return false
}

// normalise removes what only the server sets, as in what kubectl get prints, and writes the texts of a Secret as the
// server keeps them: it would never delete a key of stringData that is gone.
func normalise(o *unstructured.Unstructured) {
	unstructured.RemoveNestedField(o.Object, "status")
	for _, name := range []string{"managedFields", "resourceVersion", "uid", "generation", "creationTimestamp", "selfLink"} {
		unstructured.RemoveNestedField(o.Object, "metadata", name)
	}
	if o.GetKind() == "ClusterRole" && o.Object["aggregationRule"] != nil {
		delete(o.Object, "rules") // Kubernetes fills them in, and many manifests say rules: []
	}
	if texts, found, _ := unstructured.NestedStringMap(o.Object, "stringData"); found && o.GetKind() == "Secret" && o.GetAPIVersion() == "v1" { // strict has seen to the types
		data, _ := o.Object["data"].(map[string]any)
		if data == nil {
			data = map[string]any{}
		}
		for key, text := range texts {
			data[key] = base64.StdEncoding.EncodeToString([]byte(text))
		}
		o.Object["data"] = data
		delete(o.Object, "stringData")
	}
}
