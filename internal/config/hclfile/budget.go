package hclfile

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// The limits of values. A size is in bytes, and counts each part as often as it occurs.
const (
	maxSize   = 64 << 20 // of all values that are in use at one time
	valueSize = 64       // of any value, apart from its text and its elements
	maxDepth  = 100      // of lists and maps inside each other
)

// excess is a limit that an expression has passed.
type excess struct {
	headline Headline
	detail   string
}

func (e *excess) Error() string { return e.detail }

var (
	errTooLarge = &excess{"Values too large", fmt.Sprintf("All values together may have %d MiB, and each counts as its text and %d bytes. "+
		"This expression would pass that limit. Compute only what the cluster needs.", maxSize>>20, valueSize)}
	errTooDeep    = &excess{"Nested too deeply", fmt.Sprintf("A value may have %d lists and maps inside each other, and this has more.", maxDepth)}
	errOutOfRange = &excess{"Number out of range", "Nothing in a cluster is counted in numbers as large or as small as this."}
)

// budget keeps the values of one [Reader] within the limits. After the first excess, no expression has a value.
type budget struct {
	used    float64 // estimates can be beyond any integer
	excess  *excess
	at      *hcl.Range   // of the excess
	entries atomic.Int64 // of the largest map or list of maps so far, which may be an inventory
}

// value evaluates expr. The values of its parts are then no longer in use, and the result is.
func (b *budget) value(expr hcl.Expression, ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	if b.excess != nil {
		return cty.DynamicVal, nil
	}
	before := b.used
	v, diags := expr.Value(ctx)
	if b.used = before; b.excess == nil {
		b.excess = b.add(v, 0)
	}
	if b.excess != nil {
		if b.at == nil {
			b.at = expr.Range().Ptr()
		}
		return cty.DynamicVal, nil
	}
	const mostErrors = 5 // a loop makes the same one in each turn
	return v, diags[:min(len(diags), mostErrors)]
}

// add counts v, which lies at depth in another value, as used. It stops at the first limit that it passes.
func (b *budget) add(v cty.Value, depth int) *excess {
	b.used += valueSize
	v, _ = v.Unmark()
	switch {
	case depth > maxDepth:
		return errTooDeep
	case !v.IsKnown() || v.IsNull():
	case v.Type() == cty.String:
		b.used += float64(len(v.AsString()))
	case v.Type() == cty.Number && !inRange(v):
		return errOutOfRange
	case v.CanIterateElements():
		var entries int64
		for it := v.ElementIterator(); it.Next(); {
			key, element := it.Element()
			if isMap(v.Type()) {
				b.used += float64(len(key.AsString()))
			}
			if isMap(v.Type()) || isMap(element.Type()) {
				entries++
			}
			if err := b.add(element, depth+1); err != nil {
				return err
			}
		}
		if entries > b.entries.Load() {
			b.entries.Store(entries)
		}
	}
	if b.used > maxSize {
		return errTooLarge
	}
	return nil
}

// sizeOf returns the size of a value that is within the limits.
func sizeOf(v cty.Value) float64 {
	var b budget
	_ = b.add(v, 0)
	return b.used
}

// inRange reports whether a float64 can hold the magnitude of number. 1e99999999 is short to write, and a hundred
// megabytes long once something turns it into text.
func inRange(number cty.Value) bool {
	exponent := number.AsBigFloat().MantExp(nil)
	return exponent >= -1074 && exponent <= 1024
}

// metered is an expression whose value counts against a budget. HCL's walks see it as parentheses.
type metered struct {
	*hclsyntax.ParenthesesExpr
	budget *budget
}

func (m metered) Value(ctx *hcl.EvalContext) (cty.Value, hcl.Diagnostics) {
	return m.budget.value(m.Expression, ctx)
}

// UnwrapExpression is for [hcl.UnwrapExpression], which finds what is written.
func (m metered) UnwrapExpression() hcl.Expression { return m.Expression }

// meter changes the syntax below root, so that every value counts before HCL makes a larger one of it. A collection
// that is only indexed does not count: measuring an inventory for each of its nodes would take long.
func (b *budget) meter(root hclsyntax.Node) {
	wrap := func(parts ...*hclsyntax.Expression) {
		for _, part := range parts {
			if _, literal := (*part).(*hclsyntax.LiteralValueExpr); *part != nil && !literal {
				*part = metered{parenthesize(*part), b}
			}
		}
	}
	wrapAll := func(parts []hclsyntax.Expression) {
		for i := range parts {
			wrap(&parts[i])
		}
	}
	// The visitor never returns diagnostics.
	_ = hclsyntax.VisitAll(root, func(n hclsyntax.Node) hcl.Diagnostics {
		switch e := n.(type) {
		case *hclsyntax.ForExpr:
			wrap(&e.CollExpr, &e.KeyExpr, &e.ValExpr, &e.CondExpr)
		case *hclsyntax.ConditionalExpr:
			wrap(&e.Condition, &e.TrueResult, &e.FalseResult)
		case *hclsyntax.BinaryOpExpr:
			wrap(&e.LHS, &e.RHS)
		case *hclsyntax.IndexExpr:
			wrap(&e.Key)
		case *hclsyntax.ObjectConsExpr:
			for i := range e.Items {
				wrap(&e.Items[i].KeyExpr, &e.Items[i].ValueExpr)
			}
		case *hclsyntax.TupleConsExpr:
			wrapAll(e.Exprs)
		case *hclsyntax.FunctionCallExpr:
			if isLookup(e) {
				wrapAll(e.Args[1:])
				narrowLookup(e)
			} else {
				wrapAll(e.Args)
			}
		case *hclsyntax.TemplateExpr:
			wrapAll(e.Parts)
		}
		return nil
	})
}
