package usermanifest

import (
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"
)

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
