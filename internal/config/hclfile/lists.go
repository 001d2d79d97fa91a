package hclfile

import (
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// Item is one element of a list or map attribute, with its source range.
type Item struct {
	Key, Value string // the key is "" in a list
	At         hcl.Range
}

// List reads the attribute name as a list of strings. It reports and skips null elements.
func (s Section) List(name string) ([]Item, bool) {
	v, ok := s.Value(name)
	if !ok {
		return nil, false
	}
	expr := s.Block.attrs[name].Expr
	if v.Type().IsPrimitiveType() { // see [Attribute.OrList]
		return []Item{{Value: v.AsString(), At: expr.Range()}}, true
	}
	tuple, literal := expr.(*hclsyntax.TupleConsExpr)
	var items []Item
	for i, e := range v.AsValueSlice() {
		it := Item{At: expr.Range()}
		if literal && len(tuple.Exprs) == v.LengthInt() {
			it.At = tuple.Exprs[i].Range()
		}
		if e.IsNull() {
			s.Errorf(it.At, "Null in a list", "%s takes texts. Remove the null.", name)
			continue
		}
		it.Value = e.AsString()
		items = append(items, it)
	}
	return items, true
}

// Pairs reads the attribute name as a map of strings, and returns its entries sorted by key. It reports and skips null
// values.
func (s Section) Pairs(name string) ([]Item, bool) {
	v, ok := s.Value(name)
	if !ok {
		return nil, false
	}
	expr := s.Block.attrs[name].Expr
	places := map[string]hcl.Range{}
	if obj, literal := expr.(*hclsyntax.ObjectConsExpr); literal {
		for _, it := range obj.Items {
			if k, diags := it.KeyExpr.Value(s.scope.ctx); !diags.HasErrors() && k.Type() == cty.String && k.IsKnown() && !k.IsNull() {
				places[k.AsString()] = hcl.RangeBetween(it.KeyExpr.Range(), it.ValueExpr.Range())
			}
		}
	}
	var items []Item
	for it := v.ElementIterator(); it.Next(); {
		k, e := it.Element()
		entry := Item{Key: k.AsString(), At: expr.Range()}
		if at, known := places[entry.Key]; known {
			entry.At = at
		}
		if e.IsNull() {
			s.Errorf(entry.At, "Null in a map", "%s takes texts, and %q has none. Remove it or give it a value.", name, entry.Key)
			continue
		}
		entry.Value = e.AsString()
		items = append(items, entry)
	}
	return items, true
}
