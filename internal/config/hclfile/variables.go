package hclfile

import (
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/ext/typeexpr"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	hcljson "github.com/hashicorp/hcl/v2/json"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
)

// VariablePrefix begins the name under which the environment gives a variable its value.
const VariablePrefix = "SLIPWAY_VAR_"

// variable is one declared variable.
type variable struct {
	name     string
	defRange hcl.Range
	typ      cty.Type
	defaults *typeexpr.Defaults
	value    cty.Value // NilVal until there is one
	from     hcl.Range // where value stands

	isSensitive bool
}

// text reports whether a value from the command line or the environment is taken as it stands
// rather than as an expression.
func (v *variable) text() bool { return v.typ == cty.String || v.typ == cty.DynamicPseudoType }

// variablesReader finds the values of the declared variables.
type variablesReader struct {
	*Reader
	byName map[string]*variable
}

// readVariables gives every declared variable its value: default, environment, files, command line,
// the later winning.
func (r *Reader) readVariables(file *Block) {
	r.vars = map[string]cty.Value{}
	values := variablesReader{r, map[string]*variable{}}
	for _, b := range file.All("variable") {
		if v := values.declare(b); v != nil {
			values.byName[v.name] = v
		}
	}
	names := slices.Sorted(maps.Keys(values.byName))
	for _, name := range names {
		if text, set := os.LookupEnv(VariablePrefix + name); set {
			values.assignText(values.byName[name], VariablePrefix+name, text)
		}
	}
	for _, path := range r.opts.VarFiles {
		values.readVarFile(path)
	}
	for _, name := range slices.Sorted(maps.Keys(r.opts.Vars)) {
		text := r.opts.Vars[name]
		r.inputs.add("var", name, []byte(text))
		if v := values.byName[name]; v != nil {
			values.assignText(v, "--var "+name, text)
			continue
		}
		src := name + "=…" // the value may be meant for a sensitive variable
		r.files.add("--var "+name, &hcl.File{Bytes: []byte(src)})
		at := hcl.Range{Filename: "--var " + name, Start: hcl.InitialPos, End: hcl.Pos{Line: 1, Column: len(name) + 1, Byte: len(name)}}
		values.undeclared(at, name)
	}
	for _, name := range names {
		v := values.byName[name]
		if v.from.Filename == VariablePrefix+name {
			r.noteEnvironment(name)
		}
		if r.vars[name] = values.settle(v); v.isSensitive {
			r.vars[name] = r.markSensitive(r.vars[name])
		}
	}
}

// noteEnvironment records that a variable has its value from the environment. In the digest, that counts as --var, which
// a remedy or a saved plan may use in its place.
func (r *Reader) noteEnvironment(name string) {
	text := os.Getenv(VariablePrefix + name)
	r.inputs.add("var", name, []byte(text))
	if r.opts.FromEnvironment != nil {
		r.opts.FromEnvironment(name, text)
	}
}

func (r variablesReader) undeclared(at hcl.Range, name string) {
	r.ErrorAbout(at, "Unknown variable", name,
		"The cluster file declares no variable of that name.%s Declare it there (variable %q { … }) or leave the value out.",
		Suggest(name, slices.Sorted(maps.Keys(r.byName))), name)
}

// declare reads a variable block; nil when it is not one that can have a value.
func (r variablesReader) declare(b *Block) *variable {
	if b.Unlabelled() {
		return nil
	}
	if !hclsyntax.ValidIdentifier(b.Label) {
		r.ErrorAbout(b.LabelRange, "Bad variable name", b.Label,
			"A variable's name is made of letters, digits, - and _, and begins with a letter, so that var.NAME can be written.")
		return nil
	}
	if other, twice := r.byName[b.Label]; twice {
		r.ErrorAbout(b.LabelRange, "Second variable", b.Label,
			"It is declared on %s already. Rename or remove one of the two.", r.Line(other.defRange))
		return nil
	}
	v := &variable{name: b.Label, defRange: b.DefRange, typ: cty.DynamicPseudoType}
	if a := b.attrs["type"]; a != nil {
		typ, defaults, diags := typeexpr.TypeConstraintWithDefaults(a.Expr)
		r.diags = append(r.diags, diags...)
		if diags.HasErrors() {
			v.value = cty.DynamicVal // reported, so whatever rests on it stays silent
		}
		v.typ, v.defaults = typ, defaults
	}
	s := Section{r.Reader, b, scope{ctx: &hcl.EvalContext{}, static: true}}
	s.Text("description")
	isSensitive, ok := s.Bool("sensitive")
	v.isSensitive = isSensitive || (s.Has("sensitive") && !ok && !s.IsNull("sensitive")) // a mistake reveals nothing
	if a := b.attrs["default"]; a != nil {
		if v.isSensitive {
			r.conceal(a.Expr.Range())
		}
		r.assign(v, a.Expr)
	}
	return v
}

// assign evaluates a default or a value from a file: fixed values, with functions but no references.
func (r variablesReader) assign(v *variable, expr hcl.Expression) {
	val, ok := r.eval(expr, scope{ctx: &hcl.EvalContext{Functions: functions(r.Reader, r.dirOf(expr.Range()))}, static: true})
	if !ok {
		val = cty.DynamicVal
	}
	v.value, v.from = val, expr.Range()
}

// assignText takes a value given outside of any file: as it stands for a text, else as an expression.
func (r variablesReader) assignText(v *variable, source, text string) {
	src := []byte(text)
	r.addSource(source, src, v.isSensitive)
	if !utf8.ValidString(text) {
		r.Errorf(hcl.Range{Filename: source, Start: hcl.InitialPos, End: hcl.InitialPos}, "Not UTF-8", "Expected a value in the encoding UTF-8.")
		v.value = cty.DynamicVal
		return
	}
	if v.text() {
		end := hcl.Pos{Line: 1, Column: len(text) + 1, Byte: len(text)}
		v.value, v.from = cty.StringVal(text), hcl.Range{Filename: source, Start: hcl.InitialPos, End: end}
		return
	}
	if len(src) > maxText {
		r.Errorf(hcl.Range{Filename: source, Start: hcl.InitialPos, End: hcl.InitialPos}, "Value too long", "Put values of this size into a file and name it with --var-file.")
		v.value = cty.DynamicVal
		return
	}
	if r.nested(src, source) {
		v.value = cty.DynamicVal
		return
	}
	expr, diags := hclsyntax.ParseExpression(src, source, hcl.InitialPos)
	if diags.HasErrors() {
		r.diags = append(r.diags, diags...)
		v.value = cty.DynamicVal
		return
	}
	r.budget.meter(expr)
	r.assign(v, expr)
}

func (r variablesReader) readVarFile(path string) {
	src, ok := r.readSource(path, "Variables file")
	if !ok {
		return
	}
	// A line with a mistake may be meant for any variable.
	isSensitive := slices.ContainsFunc(slices.Collect(maps.Values(r.byName)), func(v *variable) bool { return v.isSensitive })
	r.addSource(path, src, isSensitive)
	var f *hcl.File
	var diags hcl.Diagnostics
	switch isJSON := strings.HasSuffix(path, ".json"); {
	case isJSON && checkJSON(string(src)) != nil:
		r.Errorf(hcl.Range{Filename: path, Start: hcl.InitialPos, End: hcl.InitialPos}, errTooDeep.headline, "%s", errTooDeep)
		return
	case r.nested(src, path):
		return
	case isJSON:
		f, diags = hcljson.Parse(src, path)
	default:
		f, diags = hclsyntax.ParseConfig(src, path, hcl.InitialPos)
		r.budget.meter(f.Body.(*hclsyntax.Body))
	}
	r.files.byName[path].Nav = nav(f)
	if !diags.HasErrors() {
		var attrs hcl.Attributes
		attrs, diags = f.Body.JustAttributes()
		if !diags.HasErrors() {
			r.assignAll(attrs, IsPrivateFile(path))
		}
	}
	r.diags = append(r.diags, diags...)
}

func (r variablesReader) assignAll(attrs hcl.Attributes, isPrivate bool) {
	for _, name := range slices.Sorted(maps.Keys(attrs)) {
		if v := r.byName[name]; v != nil {
			if r.assign(v, attrs[name].Expr); isPrivate {
				v.value = v.value.Mark(private)
			}
			continue
		}
		r.undeclared(attrs[name].NameRange, name)
	}
}

// settle converts a variable's value to its declared type.
func (r variablesReader) settle(v *variable) cty.Value {
	if v.value == cty.NilVal {
		r.ErrorAbout(v.defRange, "No value for variable", v.name,
			"It has no default. Give one: --var %s=…, --var-file, or SLIPWAY_VAR_%s in the environment.", v.name, v.name)
		return cty.DynamicVal
	}
	if !v.value.IsWhollyKnown() {
		return cty.DynamicVal
	}
	val := v.value
	if v.defaults != nil && !val.IsNull() {
		val = v.defaults.Apply(val)
	}
	val, err := convert.Convert(val, v.typ)
	if err != nil && v.isSensitive { // err may quote keys
		err = errors.New("the value, which is sensitive, does not fit")
	}
	if err != nil {
		r.ErrorAbout(v.from, "Wrong type for variable", v.name, "It is declared as %s: %s.", typeexpr.TypeString(v.typ), err)
		return cty.DynamicVal
	}
	return val
}
