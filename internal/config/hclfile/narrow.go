package hclfile

import (
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
)

// cty walks each argument of a function several times. So lookup(local.machines, each.key) in every node would take the
// square of the inventory's size. Such a call gets only the entry that it asks for.

func isLookup(e *hclsyntax.FunctionCallExpr) bool {
	return e.Name == "lookup" && len(e.Args) >= 2 && !e.ExpandFinal
}

// narrowLookup changes the arguments of a call for which [isLookup] is true.
func narrowLookup(e *hclsyntax.FunctionCallExpr) {
	key := &lookupKey{ParenthesesExpr: parenthesize(e.Args[1])}
	e.Args[0], e.Args[1] = lookupMap{parenthesize(e.Args[0]), key}, key
}

func parenthesize(e hclsyntax.Expression) *hclsyntax.ParenthesesExpr {
	return &hclsyntax.ParenthesesExpr{Expression: e, SrcRange: e.Range()}
}

// lookupKey is the second argument. It has the value that the first one has computed for it just before.
type lookupKey struct {
	*hclsyntax.ParenthesesExpr
	value cty.Value
	diags hcl.Diagnostics
}

func (k *lookupKey) Value(*hcl.EvalContext) (cty.Value, hcl.Diagnostics) { return k.value, k.diags }

// lookupMap is the first argument.
type lookupMap struct {
	*hclsyntax.ParenthesesExpr
	key *lookupKey
}

func (m lookupMap) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	whole, diags := m.Expression.Value(ctx)
	m.key.value, m.key.diags = m.key.Expression.Value(ctx)
	entries, marks := whole.Unmark()
	key, _ := m.key.value.Unmark()
	key, err := convert.Convert(key, cty.String)
	if err != nil || !key.IsKnown() || key.IsNull() || !entries.IsKnown() || entries.IsNull() || !isMap(entries.Type()) {
		return whole, diags // the function says what is wrong
	}
	return onlyEntry(entries, key).WithMarks(marks), diags
}

// onlyEntry returns a map or an object like entries, with at most the entry of that key.
func onlyEntry(entries, key cty.Value) cty.Value {
	switch name, t := key.AsString(), entries.Type(); {
	case t.IsObjectType() && t.HasAttribute(name):
		return cty.ObjectVal(map[string]cty.Value{name: entries.GetAttr(name)})
	case t.IsObjectType():
		return cty.EmptyObjectVal
	case entries.HasIndex(key).True():
		return cty.MapVal(map[string]cty.Value{name: entries.Index(key)})
	default:
		return cty.MapValEmpty(t.ElementType())
	}
}
