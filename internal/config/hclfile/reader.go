// Package hclfile reads an HCL file against a schema, with variables, locals and functions. It reports every error with
// its source position and what was expected. Package config gives the blocks their meaning.
package hclfile

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// Options are the options of [New].
type Options struct {
	// Vars are values of variables, as from --var name=value. They win over VarFiles, which win, the last
	// first, over SLIPWAY_VAR_name in the environment and over the variable's default.
	Vars map[string]string
	// VarFiles are paths of files of "name = value" lines (HCL, or JSON when the name ends in .json),
	// relative to the working directory.
	VarFiles []string
	// SkipFileChecks makes [Section.File] accept paths without checking the files.
	SkipFileChecks bool
	// Text is parsed in place of the file's content, unless it is nil.
	Text []byte
}

// Reader parses and evaluates one HCL file, and collects its diagnostics. It is for a single use.
type Reader struct {
	path   string
	dir    string // absolute, of the file: what paths in it are relative to
	schema *BlockType
	opts   Options
	data   []byte          // a text that others may have written: it is not evaluated, and no file is read; nil for the operator's own file
	body   *hclsyntax.Body // of the main file; nil until it is parsed
	files  sources
	diags  hcl.Diagnostics
	inputs inputs
	vars   map[string]cty.Value // unknown where an error has been reported
	locals map[string]cty.Value
	seen   map[string]string // files that were checked: path and kind → what is wrong with it
}

// New returns a Reader for the operator's own file at path. The Reader evaluates expressions, which can read files and
// the environment.
func New(path string, schema *BlockType, opts Options) *Reader {
	r := &Reader{path: path, schema: schema, opts: opts, files: sources{map[string]*hcl.File{}, map[string]int{}}, seen: map[string]string{}}
	abs, err := filepath.Abs(path)
	if err != nil { // the working directory is gone
		abs = path
	}
	r.dir = filepath.Dir(abs)
	return r
}

// IsData reports whether r reads untrusted text, that is, whether [NewData] made it.
func (r *Reader) IsData() bool { return r.data != nil }

// NewData returns a Reader for untrusted text, which errors call name. The Reader accepts only literal values, and only
// the schema of [BlockType.StoredSchema]. It reads no file and no environment.
func NewData(name string, text []byte, schema *BlockType) *Reader {
	r := New(name, schema, Options{SkipFileChecks: true})
	r.data = append([]byte{}, text...) // not nil when empty
	return r
}

// Read parses the file, checks it against the schema, and evaluates variables and locals. It returns the root block, or
// nil if the file cannot be parsed. It records all errors for [Reader.Err], and omits invalid parts.
func (r *Reader) Read() *Block {
	body := r.parse()
	if body == nil {
		return nil
	}
	start := &Block{DefRange: hcl.Range{Filename: r.path, Start: hcl.InitialPos, End: hcl.InitialPos}}
	if r.data != nil {
		schema := r.schema.StoredSchema()
		if !r.literals(body, schema) {
			return nil
		}
		return r.shape(body, schema, start)
	}
	file := r.shape(body, r.schema, start)
	r.readVariables(file)
	r.readLocals(file)
	return file
}

// Dir returns the absolute path of the directory that holds the file.
func (r *Reader) Dir() string { return r.dir }

// Digest returns a "sha256:…" hash of all inputs so far: the file, variables, variable files, and the results of file()
// and fileexists().
func (r *Reader) Digest() string { return r.inputs.digest() }

// Sources returns the source files that diagnostics can point at, by file name.
func (r *Reader) Sources() map[string]*hcl.File { return r.files.byName }

// parse reads the main file. A file with a syntax error is not looked at further: what the parser
// made of the rest would only raise more errors of its own making.
func (r *Reader) parse() *hclsyntax.Body {
	src := r.data
	if src == nil {
		src = r.opts.Text
	}
	if src != nil {
		r.inputs.add("file", r.path, src)
	} else {
		var ok bool
		if src, ok = r.readSource(r.path, "Cluster file"); !ok {
			return nil
		}
	}
	r.files.add(r.path, &hcl.File{Bytes: src})
	if r.nested(src, r.path) {
		return nil
	}
	f, diags := hclsyntax.ParseConfig(src, r.path, hcl.InitialPos)
	r.files.add(r.path, &hcl.File{Bytes: src, Nav: nav(f)})
	if diags.HasErrors() {
		if r.data == nil {
			diags = syntaxErrors(src, r.path, diags)
		}
		r.diags = append(r.diags, diags...)
		return nil
	}
	body := f.Body.(*hclsyntax.Body)
	r.body = body
	if n := hugeNumber(body); n != nil {
		r.Errorf(n.SrcRange, "Number out of range", "Nothing in a cluster is counted in numbers as large or as small as this.")
		return nil
	}
	return body
}

func nav(f *hcl.File) any {
	if f == nil {
		return nil
	}
	return f.Nav
}

// readSource reads a file given on the command line and records it as an input.
func (r *Reader) readSource(path string, what Headline) ([]byte, bool) {
	src, err := ReadFile(path)
	if err != nil {
		r.files.add(path, &hcl.File{Bytes: []byte{}})
		remedy := "Expected a file with lines such as name = \"value\"."
		if path == r.path {
			remedy = readRemedy(path, err)
		}
		r.diags = append(r.diags, &hcl.Diagnostic{ // at no place in it
			Severity: hcl.DiagError, Summary: string(what) + " not readable", Extra: what + " not readable",
			Detail: fmt.Sprintf("%s: %s. %s", path, Reason(err), remedy),
		})
		return nil, false
	}
	r.inputs.add("file", path, src)
	return bytes.TrimPrefix(append([]byte{}, src...), []byte("\xef\xbb\xbf")), true
}

func readRemedy(path string, err error) string {
	inside := filepath.Join(path, "cluster.hcl")
	_, missing := os.Stat(inside)
	switch {
	case path == "-":
		return "A cluster file does not come from standard input, since paths in it begin at its folder. Name a file with -f."
	case missing == nil:
		return "Name the file in it: -f " + inside
	case errors.Is(err, fs.ErrNotExist):
		return "Name the file with -f, or go to the folder that holds it. slipway new writes a first file."
	case errors.Is(err, fs.ErrPermission):
		return "Make it readable for your user."
	}
	return "Name a file of HCL, such as cluster.hcl."
}
