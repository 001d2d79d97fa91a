package hclfile

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// literals reports whether every value in body is written out, and says where one is not. What passes can be evaluated
// without functions and names: it is what it says.
func (r *Reader) literals(body *hclsyntax.Body) bool {
	good := true
	for _, a := range inOrder(body.Attributes) {
		if !literal(a.Expr) {
			r.Errorf(a.Expr.Range(), "Not a literal", "Expected a text, a number, true, false, or a list or map of those: no functions, names, templates or calculations.")
			good = false
		}
	}
	for _, b := range body.Blocks {
		good = r.literals(b.Body) && good
	}
	return good
}

// literal reports whether expr is a value that is written out. It names what is allowed: kinds of expressions that HCL
// learns later are refused.
func literal(expr hclsyntax.Expression) bool {
	switch e := expr.(type) {
	case *hclsyntax.LiteralValueExpr:
		return !e.Val.IsNull()
	case *hclsyntax.TemplateExpr: // a quoted text; each escaped ${ begins another part
		return !slices.ContainsFunc(e.Parts, func(part hclsyntax.Expression) bool {
			_, plain := part.(*hclsyntax.LiteralValueExpr)
			return !plain || !literal(part)
		})
	case *hclsyntax.UnaryOpExpr: // a negative number
		number, plain := e.Val.(*hclsyntax.LiteralValueExpr)
		return e.Op == hclsyntax.OpNegate && plain && number.Val.Type() == cty.Number
	case *hclsyntax.TupleConsExpr:
		return !slices.ContainsFunc(e.Exprs, func(item hclsyntax.Expression) bool { return !literal(item) })
	case *hclsyntax.ObjectConsExpr:
		return !slices.ContainsFunc(e.Items, func(item hclsyntax.ObjectConsItem) bool {
			return !literalKey(item.KeyExpr) || !literal(item.ValueExpr)
		})
	}
	return false
}

// literalKey is literal for the key of a map, which may be a bare word.
func literalKey(expr hclsyntax.Expression) bool {
	key, ok := expr.(*hclsyntax.ObjectConsKeyExpr)
	return ok && !key.ForceNonLiteral && (hcl.ExprAsKeyword(key.Wrapped) != "" || literal(key.Wrapped))
}

// Printable reports whether text is valid UTF-8 with only printable characters: no line breaks, control characters or
// invisible characters.
func Printable(text string) bool {
	return utf8.ValidString(text) && !slices.ContainsFunc([]rune(text), func(r rune) bool { return !unicode.IsPrint(r) })
}

// PrintableLines is like [Printable], but allows newlines.
func PrintableLines(text string) bool { return Printable(strings.ReplaceAll(text, "\n", "")) }
