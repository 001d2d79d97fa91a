// Package usermanifest reads the user's own Kubernetes objects from YAML files and kustomize directories. It reads
// local files only.
package usermanifest

import (
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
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
