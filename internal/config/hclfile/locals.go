package hclfile

import (
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// readLocals evaluates all locals blocks together, each local after those it refers to.
func (r *Reader) readLocals(file *Block) {
	attrs := map[string]*hclsyntax.Attribute{}
	r.locals = map[string]cty.Value{}
	for _, b := range file.All("locals") {
		for _, a := range inOrder(b.attrs) {
			if before := attrs[a.Name]; before != nil {
				r.ErrorAbout(a.NameRange, "Second local", a.Name,
					"It is set on line %d already. Rename or remove one of the two.", before.NameRange.Start.Line)
				continue
			}
			attrs[a.Name] = a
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
	if v, ok := r.eval(a.Expr, r.scope(nil)); ok {
		r.locals[name] = v
	}
}
