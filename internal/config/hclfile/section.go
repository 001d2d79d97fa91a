package hclfile

import (
	"fmt"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/gocty"
)

// Section reads the attributes of one [Block]. Its methods return ok = false for an attribute that is absent, null or
// invalid, and record an error for an invalid one.
type Section struct {
	*Reader
	Block *Block // nil when the file has no such block: everything is absent
	scope scope
}

// Section returns the Section that reads block b. each holds the values of each.key and each.value, and is nil outside
// of for_each.
func (r *Reader) Section(b *Block, each map[string]cty.Value) Section {
	return Section{r, b, r.scope(each)}
}

// Sub returns the Section of the child block called name. If there is no such block, the result's Block is nil and all
// its attributes are absent.
func (s Section) Sub(name string) Section {
	if s.Block == nil {
		return s
	}
	return s.Of(s.Block.Only(name))
}

// Of returns the Section of the child block b, with the same variables in scope as s.
func (s Section) Of(b *Block) Section { return Section{s.Reader, b, s.scope} }

// Has reports whether the block sets the attribute name, even to null.
func (s Section) Has(name string) bool { return s.Block != nil && s.Block.attrs[name] != nil }

// At returns the source range of the value of the attribute name, or of the block's header if it is not set.
func (s Section) At(name string) hcl.Range {
	if s.Has(name) {
		return s.Block.attrs[name].Expr.Range()
	}
	return s.Head()
}

// Head returns the source range of the block's header, or the zero Range if the block is absent.
func (s Section) Head() hcl.Range {
	if s.Block == nil {
		return hcl.Range{}
	}
	return s.Block.DefRange
}

// Attributes returns the names of all attributes in the block's schema. The block must be present.
func (s Section) Attributes() []string { return s.Block.typ.AttributeNames() }

// NameAt returns the source range of the attribute's name. It panics if the block does not set the attribute.
func (s Section) NameAt(name string) hcl.Range { return s.Block.attrs[name].NameRange }

// IsNull reports whether the attribute name is set and evaluates to null.
func (s Section) IsNull(name string) bool {
	if !s.Has(name) {
		return false
	}
	v, diags := s.Block.attrs[name].Expr.Value(s.scope.ctx)
	return !diags.HasErrors() && v.IsNull()
}

// Value evaluates the attribute name, and converts it to the type in the schema.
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
	if want.OrList && (got.IsTupleType() || got.IsListType()) {
		want.Type = cty.List(want.Type)
	}
	v, err := convert.Convert(v, want.Type)
	if err != nil {
		s.Errorf(expr.Range(), Headline(fmt.Sprintf("Wrong type for %q", name)), "It must be %s, and this is %s.", describe(want.Type), DescribeType(got))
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

// DescribeType describes type t for an error message, such as "a number" or "a list".
func DescribeType(t cty.Type) string {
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

// EndSentence returns text with a full stop appended, unless it ends in "." or "?".
func EndSentence(text string) string {
	if strings.HasSuffix(text, ".") || strings.HasSuffix(text, "?") {
		return text
	}
	return text + "."
}

// Text reads the attribute name as a string.
func (s Section) Text(name string) (string, bool) {
	v, ok := s.Value(name)
	if !ok {
		return "", false
	}
	return v.AsString(), true
}

// Bool reads the attribute name as a boolean. It returns the value, and whether there is a valid one.
func (s Section) Bool(name string) (bool, bool) {
	v, ok := s.Value(name)
	return ok && v.True(), ok
}

// Int reads the attribute name as an integer from lo to hi, inclusive. what describes the number in the error.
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

// Choice reads the attribute name, which must be one of allowed. It returns otherwise if the attribute is absent or
// invalid, and records an error for an invalid one.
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
