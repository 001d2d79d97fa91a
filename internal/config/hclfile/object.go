package hclfile

import (
	"fmt"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"
	ctyjson "github.com/zclconf/go-cty/cty/json"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"
)

// Positions holds the source ranges of the entries of an attribute that [Section.Object] has read.
type Positions struct {
	at      hcl.Range
	entries map[string]Positions
}

// At returns the range of the entry at path. If that entry is computed, or absent, At returns the range of its nearest
// parent that is written out.
func (p Positions) At(path ...string) hcl.Range {
	if len(path) > 0 {
		if entry, ok := p.entries[path[0]]; ok {
			return entry.At(path[1:]...)
		}
	}
	return p.at
}

// Object reads the attribute name as nested maps. The values have the types of an unstructured Kubernetes object:
// map[string]any, []any, string, bool, int64, float64 and nil. The schema must give the attribute no type.
func (s Section) Object(name string) (map[string]any, Positions, bool) {
	v, ok := s.Value(name)
	if !ok {
		return nil, Positions{}, false
	}
	if t := v.Type(); !t.IsObjectType() && !t.IsMapType() {
		s.Errorf(s.At(name), Headline(fmt.Sprintf("Wrong type for %q", name)),
			`It must be a map, such as { key = "…" }, and this is %s. To read a file, write yamldecode(file("…")).`, DescribeType(t))
		return nil, Positions{}, false
	}
	var object map[string]any
	text, err := ctyjson.SimpleJSONValue{Value: v}.MarshalJSON()
	if err == nil {
		err = utiljson.Unmarshal(text, &object)
	}
	if err != nil {
		s.Errorf(s.At(name), "Number out of range", "%s holds a number that is infinite or too large.", name)
		return nil, Positions{}, false
	}
	return object, s.positions(s.Block.attrs[name].Expr, s.At(name)), true
}

func (s Section) positions(expr hclsyntax.Expression, at hcl.Range) Positions {
	p := Positions{at: at, entries: map[string]Positions{}}
	object, ok := expr.(*hclsyntax.ObjectConsExpr)
	if !ok {
		return p
	}
	for _, item := range object.Items {
		key, diags := item.KeyExpr.Value(s.scope.ctx)
		if diags.HasErrors() || key.Type() != cty.String || !key.IsKnown() || key.IsNull() {
			continue
		}
		if first, again := p.entries[key.AsString()]; again { // HCL would keep the last one silently
			s.Errorf(item.KeyExpr.Range(), "Key given twice", "%q is set on line %d already. Merge the two.", key.AsString(), first.at.Start.Line)
		}
		p.entries[key.AsString()] = s.positions(item.ValueExpr, hcl.RangeBetween(item.KeyExpr.Range(), item.ValueExpr.Range()))
	}
	return p
}

// yamlDecodeFunc returns the function yamldecode, which parses one YAML document as Kubernetes does.
func yamlDecodeFunc() function.Function {
	return function.New(&function.Spec{
		Description: "The value of a YAML document.",
		Params:      oneString("yaml"),
		Type:        function.StaticReturnType(cty.DynamicPseudoType),
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			text, err := yaml.YAMLToJSONStrict([]byte(args[0].AsString()))
			if err != nil {
				return cty.NilVal, function.NewArgError(0, err)
			}
			return stdlib.JSONDecode(cty.StringVal(string(text)))
		},
	})
}
