// Package hclfile reads an HCL file against a schema, with variables, locals and functions. It reports every error with
// its source position and what was expected. Package config gives the blocks their meaning.
package hclfile

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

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

// sources are the texts that were read, to show errors in.
type sources struct {
	byName map[string]*hcl.File
	order  map[string]int // by first use
}

func (s sources) add(name string, f *hcl.File) {
	if _, known := s.order[name]; !known {
		s.order[name] = len(s.order)
	}
	s.byName[name] = f
}

// inputs holds a hash of each input that the reader has read.
type inputs struct{ seen []string }

// add records content read as kind ("file", "var", …). Where it lay is not part of it, except for name,
// so that a plan made in one checkout can be applied from another.
func (in *inputs) add(kind, name string, content []byte) {
	if kind == "file" {
		name = ""
	}
	in.seen = append(in.seen, fmt.Sprintf("%s %q %x", kind, name, sha256.Sum256(content)))
}

// digest hashes the set: the order in which locals and functions were evaluated does not show.
func (in *inputs) digest() string {
	lines := slices.Clone(in.seen)
	slices.Sort(lines)
	h := sha256.New()
	for _, l := range slices.Compact(lines) {
		fmt.Fprintln(h, l)
	}
	return "sha256:" + hex.EncodeToString(h.Sum(nil))
}

// maxFile bounds every file that is read, which also bounds how deep the parser can nest.
const maxFile = 256 << 10

// ReadFile returns the content of the file at path. It fails unless that is a regular file of at most 256 KiB.
func ReadFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, errors.New("is a folder, not a file")
	case !info.Mode().IsRegular():
		return nil, errors.New("is not a regular file")
	case info.Size() > maxFile:
		return nil, errors.New("is larger than 256 KiB")
	}
	return os.ReadFile(path)
}

// Reason returns the message of err without the operation and path of an [fs.PathError], so that the caller can name
// the path as the user wrote it.
func Reason(err error) string {
	var pe *fs.PathError
	if errors.As(err, &pe) {
		return pe.Err.Error()
	}
	return err.Error()
}

// ReadSecretFile is like [ReadFile], but fails if the file's mode gives its group or others any access.
func ReadSecretFile(path string) ([]byte, error) {
	content, err := ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s. Expected a file that your user can read; a relative path is taken from the cluster file's folder", Reason(err))
	}
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return nil, fmt.Errorf("its mode is %04o, so others than you may read it. Set it right: chmod 600 %s", mode, path)
	}
	return content, nil
}

// maxNesting limits the depth of brackets and templates. The parser recurses for each level, and its time doubles with
// each level of templates, so a small file could otherwise exhaust the stack or hang.
const maxNesting = 64

// nested reports whether src is nested too deeply to be parsed, and says so.
func (r *Reader) nested(src []byte, name string) bool {
	at, deep := tooDeep(src, name)
	if deep {
		r.Errorf(at, "Nested too deeply", "Expected no more than %d brackets and templates inside each other, and no expression of a thousand words. Put parts of it into locals.", maxNesting)
	}
	return deep
}

// tooDeep finds the token at which src nests too deeply, if any: by brackets and templates, or by one
// expression of a thousand tokens, since operators make deep trees as well (!!!x, a ? b : c ? d : e, 1+1+1).
func tooDeep(src []byte, name string) (hcl.Range, bool) {
	tokens, _ := hclsyntax.LexConfig(src, name, hcl.InitialPos) // its errors come again when parsing
	var open []hclsyntax.TokenType
	chain := 0
	for _, tok := range tokens {
		switch tok.Type {
		case hclsyntax.TokenOBrace, hclsyntax.TokenOBrack, hclsyntax.TokenOParen, hclsyntax.TokenOQuote, hclsyntax.TokenOHeredoc,
			hclsyntax.TokenTemplateInterp, hclsyntax.TokenTemplateControl:
			open = append(open, tok.Type)
		case hclsyntax.TokenCBrace, hclsyntax.TokenCBrack, hclsyntax.TokenCParen, hclsyntax.TokenCQuote, hclsyntax.TokenCHeredoc,
			hclsyntax.TokenTemplateSeqEnd:
			if len(open) > 0 {
				open = open[:len(open)-1]
			}
		case hclsyntax.TokenNewline, hclsyntax.TokenComment:
			// Between braces a newline ends the expression; between other brackets it goes on.
			if len(open) == 0 || open[len(open)-1] == hclsyntax.TokenOBrace {
				chain = 0
			}
		case hclsyntax.TokenComma:
			chain = 0
		}
		if tok.Type != hclsyntax.TokenStringLit && tok.Type != hclsyntax.TokenQuotedLit {
			chain++
		}
		if len(open) > maxNesting || chain > 16*maxNesting {
			return tok.Range, true
		}
	}
	return hcl.Range{}, false
}
