// Package hclfile reads an HCL file against a schema, with variables, locals and functions. It reports every error with
// its source position and what was expected. Package config gives the blocks their meaning.
package hclfile

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"

	"github.com/slipway/slipway/internal/base/textfile"
)

// Options are the options of [New].
type Options struct {
	// Vars are values of variables, as from --var name=value. They win over VarFiles, which win, the last
	// first, over SLIPWAY_VAR_name in the environment and over the variable's default.
	Vars map[string]string
	// VarFiles are paths of files of "name = value" lines (HCL, or JSON when the name ends in .json),
	// relative to the working directory.
	VarFiles []string
	// FromEnvironment is called for each variable that gets its value from the environment. It may be nil.
	FromEnvironment func(name, text string)
	// SkipFileChecks makes [Section.File] accept paths without checking the files.
	SkipFileChecks bool
	// More are the paths of further files, whose blocks follow those of the first.
	More []string
	// Text is parsed in place of the first file's content, unless it is nil.
	Text []byte
}

// Reader parses and evaluates HCL files as if they were one, and collects its diagnostics. It is for a single use.
type Reader struct {
	path     string
	schema   *BlockType
	opts     Options
	data     []byte          // a text that others may have written: it is not evaluated, and no file is read; nil for the operator's own file
	body     *hclsyntax.Body // of all files; nil until they are parsed
	files    sources
	texts    []Text
	diags    hcl.Diagnostics
	inputs   inputs
	vars     map[string]cty.Value // unknown where an error has been reported
	locals   map[string]cty.Value
	subjects map[*hcl.Diagnostic]string // see [Reader.About]
	seen     map[string]string          // files that were checked: path and kind → what is wrong with it

	sensitiveTexts map[string]bool
	metSensitive   bool        // the expression that is being evaluated has called sensitive()
	concealed      []hcl.Range // where sensitive values may stand

	functionsByDir map[string]map[string]function.Function
	budget         budget
	progress       progress
	provenance     provenance
}

// New returns a Reader for the operator's own file at path. The Reader evaluates expressions, which can read files and
// the environment.
func New(path string, schema *BlockType, opts Options) *Reader {
	r := &Reader{
		path: path, schema: schema, opts: opts, files: sources{map[string]*hcl.File{}, map[string]int{}},
		subjects: map[*hcl.Diagnostic]string{}, seen: map[string]string{}, sensitiveTexts: map[string]bool{},
		functionsByDir: map[string]map[string]function.Function{},
		provenance:     provenance{files: map[hcl.Range][]string{}, locals: map[string]hcl.Range{}},
	}
	r.progress.allowed.Store(int64(maxTime))
	r.progress.maxMemory = maxMemory
	return r
}

// IsData reports whether r reads untrusted text, that is, whether [NewData] made it.
func (r *Reader) IsData() bool { return r.data != nil }

// NewData returns a Reader for untrusted text, which errors call name. The Reader accepts only literal values, and only
// the schema of [BlockType.StoredSchema]. It reads no file and no environment.
func NewData(name string, text []byte, schema *BlockType) *Reader {
	r := New(name, schema, Options{SkipFileChecks: true})
	r.data = append([]byte{}, markedKey.ReplaceAll(text, []byte(`$1"\ufeff$2" =`))...) // not nil when empty
	return r
}

// markedKey matches a key that begins with a byte order mark. Earlier versions have stored it without quotes.
var markedKey = regexp.MustCompile(`(?m)^( *)\x{feff} *([^\s"]+) *=`)

// Read parses the file, checks it against the schema, and evaluates variables and locals. It returns the root block, or
// nil if the file cannot be parsed. It records all errors for [Reader.Err], and omits invalid parts.
func (r *Reader) Read() *Block {
	body := r.parse()
	if body == nil {
		return nil
	}
	start := &Block{DefRange: hcl.Range{Filename: r.path, Start: hcl.InitialPos, End: hcl.InitialPos}}
	if r.data != nil {
		if !r.literals(body) {
			return nil
		}
		return r.shape(body, r.schema.StoredSchema(), start)
	}
	file := r.shape(body, r.schema, start)
	r.readVariables(file)
	r.readLocals(file)
	return file
}

// dirOf returns the absolute path of the directory of the file that has rng. For a value from the command line, it is the
// working directory.
func (r *Reader) dirOf(rng hcl.Range) string {
	dir := filepath.Dir(rng.Filename)
	if abs, err := filepath.Abs(dir); err == nil { // else the working directory is gone
		return abs
	}
	return dir
}

// Line returns the place of rng for a message: "line 3", or "line 3 of site.hcl" if there are several files.
func (r *Reader) Line(rng hcl.Range) string {
	if len(r.opts.More) == 0 {
		return fmt.Sprintf("line %d", rng.Start.Line)
	}
	return fmt.Sprintf("line %d of %s", rng.Start.Line, rng.Filename)
}

// Digest returns a "sha256:…" hash of all inputs so far: the file, variables, variable files, and the results of file()
// and fileexists().
func (r *Reader) Digest() string { return r.inputs.digest() }

// Text is the content of a cluster file. Unlike [Reader.Sources], it may hold sensitive values.
type Text struct {
	Path    string
	Content []byte
}

// Texts returns the cluster files that were parsed.
func (r *Reader) Texts() []Text { return r.texts }

// Inputs returns the paths of the files that were read so far, and the results of [Section.Source].
func (r *Reader) Inputs() []string { return r.inputs.sources }

// GivenVariables returns the values of the variables that come from --var or the environment. They may be secret.
func (r *Reader) GivenVariables() map[string]string { return r.inputs.variables }

// HasVariables reports whether the file declares any variable.
func (r *Reader) HasVariables() bool { return len(r.vars) > 0 }

// Sources returns the source files that diagnostics can point at, by file name.
func (r *Reader) Sources() map[string]*hcl.File { return r.files.byName }

// parse returns the blocks of all files as one body. It returns nil if a file has a syntax error, because what the parser
// made of the rest would only raise more errors.
func (r *Reader) parse() *hclsyntax.Body {
	text := r.data
	if text == nil {
		text = r.opts.Text
	}
	bodies := []*hclsyntax.Body{r.parseFile(r.path, text)}
	for _, path := range r.opts.More {
		bodies = append(bodies, r.parseFile(path, nil))
	}
	if slices.Contains(bodies, nil) {
		return nil
	}
	r.body = &hclsyntax.Body{Attributes: hclsyntax.Attributes{}}
	for _, body := range bodies {
		maps.Copy(r.body.Attributes, body.Attributes)
		r.body.Blocks = append(r.body.Blocks, body.Blocks...)
	}
	return r.body
}

// parseFile parses src, or the file at path if src is nil. It returns nil after an error.
func (r *Reader) parseFile(path string, src []byte) *hclsyntax.Body {
	if src != nil {
		r.inputs.add("file", path, src)
	} else {
		var ok bool
		if src, ok = r.readSource(path, "Cluster file"); !ok {
			return nil
		}
	}
	r.files.add(path, &hcl.File{Bytes: src})
	if r.nested(src, path) {
		return nil
	}
	f, diags := hclsyntax.ParseConfig(src, path, hcl.InitialPos)
	r.files.add(path, &hcl.File{Bytes: src, Nav: nav(f)})
	if diags.HasErrors() {
		if r.data == nil {
			diags = syntaxErrors(src, path, diags)
		}
		r.diags = append(r.diags, diags...)
		return nil
	}
	body := f.Body.(*hclsyntax.Body)
	r.texts = append(r.texts, Text{path, src})
	if n := hugeNumber(body); n != nil {
		r.body = body // for [Reader.SettingAt]
		r.Errorf(n.SrcRange, errOutOfRange.headline, "%s", errOutOfRange)
		return nil
	}
	if !r.IsData() {
		r.budget.meter(body)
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
	src, err := ReadText(path)
	if err != nil {
		r.files.add(path, &hcl.File{Bytes: []byte{}})
		remedy := "Expected a file with lines such as name = \"value\"."
		if path == r.path || slices.Contains(r.opts.More, path) {
			remedy = readRemedy(path, err)
		}
		r.diags = append(r.diags, &hcl.Diagnostic{ // at no place in it
			Severity: hcl.DiagError, Summary: string(what) + " not readable", Extra: what + " not readable",
			Detail: fmt.Sprintf("%s: %s. %s", path, Reason(err), remedy),
		})
		return nil, false
	}
	r.inputs.add("file", path, src)
	// With the line ends of Windows, a text of several lines would bring them to the machines.
	return []byte(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(src))), true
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
		return "Name the file with -f, or go to the folder that holds it. `slipway new` writes a first file."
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
type inputs struct {
	seen      []string
	sources   []string          // see [Reader.Inputs]
	variables map[string]string // see [Reader.GivenVariables]
}

// add records content read as kind ("file", "var", …). Where it lay is not part of it, except for name,
// so that a plan made in one checkout can be applied from another.
func (in *inputs) add(kind, name string, content []byte) {
	switch kind {
	case "file":
		in.sources, name = append(in.sources, name), ""
	case "var":
		if in.variables == nil {
			in.variables = map[string]string{}
		}
		in.variables[name] = string(content)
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

// The limits of the size of files, in bytes.
const (
	maxText = 2 << 20   // what is parsed or evaluated: it may list thousands of nodes
	MaxFile = 256 << 10 // what is passed on to machines
)

// ReadText returns the text of a file that is parsed or evaluated: see [textfile.Read].
func ReadText(path string) ([]byte, error) { return textfile.Read(path, maxText) }

// ReadFile returns the bytes of a file that is passed on to machines: see [textfile.ReadBytes].
func ReadFile(path string) ([]byte, error) { return textfile.ReadBytes(path, MaxFile) }

// Reason returns the message of err without the operation and path of an [fs.PathError], so that the caller can name
// the path as the user wrote it.
func Reason(err error) string {
	var pe *fs.PathError
	if errors.As(err, &pe) {
		return pe.Err.Error()
	}
	return err.Error()
}
