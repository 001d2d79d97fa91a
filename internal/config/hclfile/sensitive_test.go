package hclfile

import (
	"os"
	"strings"
	"testing"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// TestMarksChangeNoResult calls each function with marks on its arguments, and then with marks on their elements.
func TestMarksChangeNoResult(t *testing.T) {
	text, err := os.ReadFile("testdata/functions.txt")
	if err != nil {
		t.Fatal(err)
	}
	ctx := &hcl.EvalContext{Functions: functions(New("x", &BlockType{}, Options{}), "testdata")}
	markLeaves := func(v cty.Value) cty.Value {
		v, _ = cty.Transform(v, func(_ cty.Path, v cty.Value) (cty.Value, error) {
			if v.Type().IsPrimitiveType() {
				return v.Mark(private), nil
			}
			return v, nil
		})
		return v
	}
	for line := range strings.Lines(string(text)) {
		source, _, _ := strings.Cut(line, "\t=> ")
		for _, mark := range []func(cty.Value) cty.Value{func(v cty.Value) cty.Value { return v.Mark(private) }, markLeaves} {
			expr, _ := hclsyntax.ParseExpression([]byte(source), "", hcl.InitialPos)
			call, isCall := expr.(*hclsyntax.FunctionCallExpr)
			want, diags := expr.Value(ctx)
			if !isCall || diags.HasErrors() {
				continue
			}
			for i, arg := range call.Args {
				if v, diags := arg.Value(ctx); !diags.HasErrors() {
					call.Args[i] = &hclsyntax.LiteralValueExpr{Val: mark(v)}
				}
			}
			if got, diags := call.Value(ctx); diags.HasErrors() || !unmarked(got).RawEquals(unmarked(want)) {
				t.Errorf("%s: got %#v, %v; want %#v", source, got, diags, want)
			}
		}
	}
}
