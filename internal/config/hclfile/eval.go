package hclfile

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// scope is what an expression may refer to.
type scope struct {
	ctx     *hcl.EvalContext
	dir     string    // absolute; relative paths begin here
	each    bool      // each.key and each.value exist
	forEach hcl.Range // the expression that gives them
	static  bool      // nothing may be referred to: defaults and values of variables
}

// scope gives the names known so far, and each where key is given.
func (r *Reader) scope(each map[string]cty.Value, dir string) scope {
	if r.data != nil {
		return scope{ctx: &hcl.EvalContext{}, dir: dir, static: true}
	}
	vars := map[string]cty.Value{"var": object(r.vars), "local": object(r.locals)}
	if each != nil {
		vars["each"] = cty.ObjectVal(each)
	}
	return scope{ctx: &hcl.EvalContext{Variables: vars, Functions: functions(r, dir)}, dir: dir, each: each != nil}
}

func object(m map[string]cty.Value) cty.Value {
	if len(m) == 0 {
		return cty.EmptyObjectVal
	}
	return cty.ObjectVal(m)
}

// eval gives the value of expr. ok is false when there is none: either that was reported here, or it
// rests on a variable or local whose error was reported before.
func (r *Reader) eval(expr hcl.Expression, s scope) (v cty.Value, ok bool) {
	if !r.references(expr, s) {
		return cty.DynamicVal, false
	}
	if r.IsData() { // only literals
		v, diags := expr.Value(s.ctx)
		r.diags = append(r.diags, diags...)
		return v, !diags.HasErrors()
	}
	r.reach(expr.Range())
	r.metSensitive = false
	v, diags := r.budget.value(expr, s.ctx)
	if r.provenance.note(expr, s); r.budget.excess != nil {
		return cty.DynamicVal, false
	}
	if diags.HasErrors() {
		if v != cty.NilVal && !v.IsWhollyKnown() && r.restsOnFailed(expr, s) {
			return cty.DynamicVal, false
		}
		isSensitive := r.metSensitive || refersToSensitive(expr, s)
		for _, d := range diags {
			if d.Subject == nil {
				d.Subject = expr.Range().Ptr()
			}
			d.Detail += presentKeys(d, expr, s.ctx)
			if isSensitive && isAboutCall(d) {
				d.EvalContext = nil
			} else if isSensitive {
				withhold(d)
			}
		}
		r.diags = append(r.diags, diags...)
		return cty.DynamicVal, false
	}
	if !v.IsWhollyKnown() && !r.restsOnFailed(expr, s) { // as for contains(list, null)
		r.Errorf(expr.Range(), "No value", "This expression has no value, probably because a function in it was given null. Give that a value, such as \"\".")
	}
	return v, v.IsWhollyKnown()
}

// restsOnFailed reports whether expr refers to something whose own error was reported already.
func (r *Reader) restsOnFailed(expr hcl.Expression, s scope) bool {
	for _, t := range expr.Variables() {
		if v, diags := t.TraverseAbs(s.ctx); !diags.HasErrors() && !v.IsWhollyKnown() {
			return true
		}
	}
	return false
}

// references checks every name that expr refers to, with better advice than evaluation would give.
func (r *Reader) references(expr hcl.Expression, s scope) bool {
	good := true
	for _, t := range expr.Variables() {
		if !r.reference(t, s) {
			good = false
		}
	}
	return good
}

func (r *Reader) reference(t hcl.Traversal, s scope) bool {
	root := t.RootName()
	name, named := step(t)
	switch {
	case s.static:
		r.Errorf(t.SourceRange(), "Reference in a fixed value",
			"The value of a variable cannot refer to anything. Put what is computed into locals { … }.")
		return false
	case root == "var" && named:
		return r.declared(t, "variable", name, r.vars, fmt.Sprintf("Declare it: variable %q { … }", name))
	case root == "local" && named:
		return r.declared(t, "local", name, r.locals, fmt.Sprintf("Set it: locals { %s = … }", name))
	case root == "each" && !s.each:
		r.Errorf(t.SourceRange(), "No each here", "each.key and each.value exist only inside a node block that has for_each, and not in for_each itself.")
		return false
	case root == "each" && named && name != "key" && name != "value":
		r.ErrorAbout(t.SourceRange(), "Unknown name", "each."+name, "There are each.key and each.value.")
		return false
	case root == "var" || root == "local" || root == "each":
		return true
	}
	r.ErrorAbout(t.SourceRange(), "Unknown name", root,
		"Names are var.NAME, local.NAME and, in a node block with for_each, each.key and each.value.%s A text needs quotes: %q.",
		Suggest(root, []string{"var", "local", "each"}), strings.TrimSpace(root))
	return false
}

func (r *Reader) declared(t hcl.Traversal, kind, name string, known map[string]cty.Value, remedy string) bool {
	if _, ok := known[name]; ok {
		return true
	}
	r.ErrorAbout(t.SourceRange(), Headline("Unknown "+kind), name, "No %s of that name is declared.%s %s",
		kind, Suggest(name, slices.Sorted(maps.Keys(known))), remedy)
	return false
}

// step is the name after the root: x in var.x or var["x"].
func step(t hcl.Traversal) (string, bool) {
	if len(t) < 2 {
		return "", false
	}
	switch s := t[1].(type) {
	case hcl.TraverseAttr:
		return s.Name, true
	case hcl.TraverseIndex:
		if s.Key.Type() == cty.String && s.Key.IsKnown() && !s.Key.IsNull() {
			return s.Key.AsString(), true
		}
	}
	return "", false
}

// readLocals evaluates all locals blocks together, each local after those it refers to.
func (r *Reader) readLocals(file *Block) {
	attrs := map[string]*hclsyntax.Attribute{}
	r.locals = map[string]cty.Value{}
	for _, b := range file.All("locals") {
		for _, a := range inOrder(b.attrs) {
			if before := attrs[a.Name]; before != nil {
				r.ErrorAbout(a.NameRange, "Second local", a.Name,
					"It is set on %s already. Rename or remove one of the two.", r.Line(before.NameRange))
				continue
			}
			attrs[a.Name], r.provenance.locals[a.Name] = a, a.Expr.Range()
			r.locals[a.Name] = cty.DynamicVal
		}
	}
	values := localsReader{Reader: r, attrs: attrs, done: map[string]bool{}}
	for _, name := range slices.Sorted(maps.Keys(attrs)) {
		values.read(name)
	}
}

type localsReader struct {
	*Reader
	attrs map[string]*hclsyntax.Attribute
	done  map[string]bool
	chain []string // being evaluated, outermost first
}

func (r *localsReader) read(name string) {
	a := r.attrs[name]
	if a == nil || r.done[name] {
		return
	}
	if i := slices.Index(r.chain, name); i >= 0 {
		circle := append(slices.Clone(r.chain[i:]), name)
		r.Errorf(a.NameRange, "Locals in a circle", "%s: each needs the other's value first. Break the circle.",
			"local."+strings.Join(circle, " → local."))
		r.done[name] = true // stays unknown, and what refers to it stays silent
		return
	}
	r.chain = append(r.chain, name)
	for _, t := range a.Expr.Variables() {
		if t.RootName() != "local" {
			continue
		}
		if other, named := step(t); named {
			r.read(other)
		} else {
			r.Errorf(t.SourceRange(), "All locals at once", "A local can refer to others by name only: local.NAME.")
			r.done[name] = true
		}
	}
	r.chain = r.chain[:len(r.chain)-1]
	if r.done[name] {
		return
	}
	r.done[name] = true
	if v, ok := r.eval(a.Expr, r.scope(nil, r.dirOf(a.SrcRange))); ok {
		r.locals[name] = v
	}
}
