package usermanifest

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/textfile"
)

// maxFile bounds a file. The manifests of large operators have a few megabytes.
const maxFile = 16 << 20

func (r *reader) refuseLarge(at Place) {
	r.refuse(at, "Unusable manifest", "It is larger than %d MiB. Split it.", maxFile>>20)
}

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
		r.refuseLarge(at)
		return
	}
	text, err := textfile.Read(path, maxFile)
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

// document is one of the YAML documents in a file.
type document struct {
	file string
	text []byte
	line int // of the file, where text begins
	head int // of the file, where its first setting stands; 0 if it has none, or no file has the text
}

// documents splits a file at the lines that begin with ---, as kubectl does.
func documents(file string, text []byte) (all []document) {
	d := document{file: file, line: 1}
	number := 0
	for line := range bytes.Lines(text) {
		number++
		if rest, ends := separated(line); ends {
			all = append(all, d)
			d = document{file: file, line: number}
			line = rest
		}
		if plain := bytes.TrimSpace(line); d.head == 0 && len(plain) > 0 && plain[0] != '#' {
			d.head = number
		}
		d.text = append(d.text, line...)
	}
	return append(all, d)
}

// separated reports whether line ends a document, and what of it belongs to the next.
func separated(line []byte) (rest []byte, ends bool) {
	for _, mark := range []string{"---", "..."} {
		if after, found := bytes.CutPrefix(line, []byte(mark)); found && (len(after) == 0 || strings.ContainsRune(" \t\r\n", rune(after[0]))) {
			return append([]byte("   "), after...), true
		}
	}
	return line, false
}

// text reads the objects in the text of a file.
func (r *reader) text(file string, text []byte) {
	for _, d := range documents(file, text) {
		if d.head > 0 {
			r.document(d)
		}
	}
}

func (r *reader) document(d document) {
	var content any
	asJSON, err := yaml.YAMLToJSONStrict(d.text)
	if err == nil {
		err = json.Unmarshal(asJSON, &content)
	}
	if err != nil {
		r.refuseSyntax(d, err)
	} else if content != nil {
		r.object(d, content)
	}
}

// refuseSyntax tells what the parser says of a document, at its line of the file.
func (r *reader) refuseSyntax(d document, err error) {
	at, said := Place{File: d.file, Line: d.head}, strings.TrimPrefix(err.Error(), "yaml: ")
	if m := regexp.MustCompile(`(?s)line (\d+): (.*?)(\n|$)`).FindStringSubmatch(said); m != nil {
		n, _ := strconv.Atoi(m[1]) // digits; a number that is too large is none of a line
		at.Line, said = d.line+n-1, m[2]
	}
	if strings.Contains(said, "unknown anchor") { // the parser quotes it, and it may be a password that begins with *
		said = "unknown anchor. Quote a text that begins with *"
	}
	r.refuse(at, "Invalid YAML", "The parser says: %s.", said)
}

// find is the place of the one line that sets key; that of the document if there is none, or more than one.
func (d document) find(key string) Place {
	at := Place{File: d.file, Line: d.head}
	if d.head == 0 {
		return at
	}
	found := regexp.MustCompile(`(?m)^[\s-]*"?`+regexp.QuoteMeta(key)+`"?\s*:`).FindAllIndex(d.text, 2)
	if len(found) == 1 {
		text := bytes.TrimRight(d.text[:found[0][1]], "\r\n")
		at.Line = d.line + bytes.Count(text, []byte("\n"))
	}
	return at
}
