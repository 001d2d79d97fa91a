package hclfile

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/gocty"
)

// Section is a block in the scope that its attributes are evaluated in.
// Its readers give ok = false for what is absent, null, or wrong (and then reported).
type Section struct {
	*Reader
	Block *Block // nil when the file has no such block: everything is absent
	scope scope
}

// Section is b, with each.key and each.value in its scope if each is given.
func (r *Reader) Section(b *Block, each map[string]cty.Value) Section {
	return Section{r, b, r.scope(each)}
}

// Sub is the section of the one block of that name inside s, absent or not.
func (s Section) Sub(name string) Section {
	if s.Block == nil {
		return s
	}
	return s.Of(s.Block.Only(name))
}

// Of is the section of a block inside s.
func (s Section) Of(b *Block) Section { return Section{s.Reader, b, s.scope} }

// Has reports whether the block sets an attribute, if only to null.
func (s Section) Has(name string) bool { return s.Block != nil && s.Block.attrs[name] != nil }

// At is where an attribute's value stands; the block's head if there is none.
func (s Section) At(name string) hcl.Range {
	if s.Has(name) {
		return s.Block.attrs[name].Expr.Range()
	}
	return s.Head()
}

// Head is where the block begins; the zero Range if there is none.
func (s Section) Head() hcl.Range {
	if s.Block == nil {
		return hcl.Range{}
	}
	return s.Block.DefRange
}

// Attributes lists what the block may set, in the schema's order.
func (s Section) Attributes() []string { return s.Block.typ.AttributeNames() }

// NameAt is where an attribute's name stands. The block must have the attribute.
func (s Section) NameAt(name string) hcl.Range { return s.Block.attrs[name].NameRange }

// IsNull reports whether an attribute is there and null, as one is that a condition leaves out.
func (s Section) IsNull(name string) bool {
	if !s.Has(name) {
		return false
	}
	v, diags := s.Block.attrs[name].Expr.Value(s.scope.ctx)
	return !diags.HasErrors() && v.IsNull()
}

// Value evaluates an attribute and converts it to its type.
func (s Section) Value(name string) (cty.Value, bool) {
	if !s.Has(name) {
		return cty.NilVal, false
	}
	expr := s.Block.attrs[name].Expr
	v, ok := s.eval(expr, s.scope)
	if !ok {
		return cty.NilVal, false
	}
	want, _ := s.Block.typ.Attribute(name)
	if v.IsNull() {
		if want.Required {
			s.Errorf(expr.Range(), Headline(fmt.Sprintf("Missing attribute %q", name)), "A %s block must set %s, and here it is null.", s.Block.typ.Name, name)
		}
		return cty.NilVal, false
	}
	if want.Type == cty.NilType {
		return v, true
	}
	got := v.Type()
	v, err := convert.Convert(v, want.Type)
	if err != nil {
		s.Errorf(expr.Range(), Headline(fmt.Sprintf("Wrong type for %q", name)), "It must be %s, and this is %s.", describe(want.Type), KindOf(got))
		return cty.NilVal, false
	}
	return v, true
}

func describe(t cty.Type) string {
	switch {
	case t == cty.String:
		return `a text, such as "…"`
	case t == cty.Number:
		return "a number"
	case t == cty.Bool:
		return "true or false"
	case t.IsListType():
		return `a list of texts, such as ["…", "…"]`
	case t.IsMapType():
		return "a map of texts, such as { key = \"…\" }"
	}
	return t.FriendlyName()
}

// KindOf says what a value of type t looks like in the file.
func KindOf(t cty.Type) string {
	switch {
	case t == cty.String:
		return "a text"
	case t == cty.Number:
		return "a number"
	case t == cty.Bool:
		return "true or false"
	case t.IsTupleType() || t.IsListType():
		return "a list"
	case t.IsSetType():
		return "a set of something else"
	case t.IsObjectType() || t.IsMapType():
		return "a map, or one with other values"
	}
	return t.FriendlyName()
}

// Sentence ends a text as one.
func Sentence(text string) string {
	if strings.HasSuffix(text, ".") || strings.HasSuffix(text, "?") {
		return text
	}
	return text + "."
}

// Text reads a text.
func (s Section) Text(name string) (string, bool) {
	v, ok := s.Value(name)
	if !ok {
		return "", false
	}
	return v.AsString(), true
}

// Bool reads true or false.
func (s Section) Bool(name string) (bool, bool) {
	v, ok := s.Value(name)
	return ok && v.True(), ok
}

// Int reads a whole number from lo to hi; what is its meaning, for the message.
func (s Section) Int(name string, lo, hi int, what string) (int, bool) {
	v, ok := s.Value(name)
	if !ok {
		return 0, false
	}
	var n int
	if err := gocty.FromCtyValue(v, &n); err != nil || n < lo || n > hi {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("%q out of range", name)), "%s must be a whole number from %d to %d.", what, lo, hi)
		return 0, false
	}
	return n, true
}

// Choice reads one of a few fixed words.
func (s Section) Choice(name, otherwise string, allowed ...string) string {
	v, ok := s.Text(name)
	if !ok {
		return otherwise
	}
	for _, a := range allowed {
		if v == a {
			return v
		}
	}
	s.ErrorAbout(s.At(name), Headline("Unknown "+name), v, "%s must be %s.%s", name, AnyOf(allowed), Suggest(v, allowed))
	return otherwise
}
