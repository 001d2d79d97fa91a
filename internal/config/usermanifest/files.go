package usermanifest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// maxFile bounds a file. The manifests of large operators have a few megabytes.
const maxFile = 16 << 20

// find reads what a path leads to.
func (r *reader) find(path string) {
	matches, err := filepath.Glob(path)
	if err != nil {
		r.refuse(Place{}, "Bad pattern", "A [ has no ]. Expected a path such as addons/*.yaml.")
		return
	}
	if !strings.HasPrefix(filepath.Base(path), ".") { // editors leave such files
		matches = slices.DeleteFunc(matches, func(m string) bool { return strings.HasPrefix(filepath.Base(m), ".") })
	}
	if len(matches) == 0 {
		r.refuse(Place{}, "No manifests there", "Nothing matches. Expected YAML files, such as addons/*.yaml, or a folder with a kustomization.yaml. Paths are relative to the cluster file.")
	}
	for _, m := range matches {
		if r.read[m] {
			continue
		}
		r.read[m] = true
		info, err := os.Stat(m)
		switch {
		case err != nil:
			r.refuse(Place{File: r.shown(m)}, "Unusable manifest", "It cannot be read: %s.", reason(err))
		case info.IsDir():
			r.folder(m)
		default:
			r.file(m, info)
		}
	}
}

// file reads a file of objects.
func (r *reader) file(path string, info fs.FileInfo) {
	at := Place{File: r.shown(path)}
	switch {
	case isKustomization(path):
		r.refuse(at, "Part of a kustomize folder", "Name the folder, not the file in it.")
		return
	case !slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(path)):
		r.refuse(at, "Not a manifest", "Expected a file that ends in .yaml, .yml or .json. Write a pattern that matches only those, such as *.yaml.")
		return
	case !info.Mode().IsRegular():
		r.refuse(at, "Unusable manifest", "It is not a regular file.")
		return
	case info.Size() > maxFile:
		r.refuse(at, "Unusable manifest", "It is larger than %d MiB. Split it.", maxFile>>20)
		return
	}
	text, err := os.ReadFile(path)
	if err != nil {
		r.refuse(at, "Unusable manifest", "It cannot be read: %s.", reason(err))
		return
	}
	r.requireObjects(at, func() { r.text(at.File, text) })
}

// requireObjects calls read, and refuses the file at the given place if read finds neither an object nor a problem.
// A generator that fails leaves such a file, and apply would delete all objects that were in it.
func (r *reader) requireObjects(at Place, read func()) {
	before := len(r.objects) + len(r.problems)
	if read(); len(r.objects)+len(r.problems) == before {
		r.refuseEmpty(at)
	}
}

func (r *reader) refuseEmpty(at Place) {
	r.refuse(at, "Manifest without objects", "Expected at least one Kubernetes object. If a program wrote this file, "+
		"run it again and check that it succeeds. To delete the objects that were here, remove the file.")
}

// reason strips the path from an error about it.
func reason(err error) string {
	if of := new(fs.PathError); errors.As(err, &of) {
		return of.Err.Error()
	}
	return err.Error()
}
