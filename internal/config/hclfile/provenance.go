package hclfile

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// provenance knows from which files expressions have their values. An error in an inventory shows in an expression
// far from the call of file(), and must still name the inventory.
type provenance struct {
	current []string               // files of the expression that is being evaluated
	files   map[hcl.Range][]string // by the range of an attribute's expression; sorted
	locals  map[string]hcl.Range
}

// note records the files of expr, which has just been evaluated: those that it has read, and those of its references.
func (p *provenance) note(expr hcl.Expression, s scope) {
	files := slices.Concat(p.current, p.files[expr.Range()])
	p.current = nil
	for _, t := range expr.Variables() {
		switch name, _ := step(t); t.RootName() {
		case "local":
			files = append(files, p.files[p.locals[name]]...)
		case "each":
			files = append(files, p.files[s.forEach]...)
		}
	}
	if slices.Sort(files); len(files) > 0 {
		p.files[expr.Range()] = slices.Compact(files)
	}
}

// sentence returns a paragraph that names the files of the expression around at, or "" if there are none.
func (p *provenance) sentence(at hcl.Range) string {
	for expr, files := range p.files {
		if expr.Filename == at.Filename && expr.ContainsOffset(at.Start.Byte) {
			return "\n\nThe data comes from " + strings.Join(sanitize.Abbreviate(files, 3), ", ") + "."
		}
	}
	return ""
}

// presentKeys returns a sentence with the keys of the map in which the reference of d has failed, or "" if d is about
// something else. The keys show a column with another spelling.
func presentKeys(d *hcl.Diagnostic, expr hcl.Expression, ctx *hcl.EvalContext) string {
	if d.Summary != "Unsupported attribute" {
		return ""
	}
	if d.Expression != nil {
		expr, ctx = d.Expression, d.EvalContext
	}
	path, diags := hcl.AbsTraversalForExpr(expr)
	for ; !diags.HasErrors() && len(path) > 1; path = path[:len(path)-1] {
		v, failed := path[:len(path)-1].TraverseAbs(ctx)
		if failed.HasErrors() {
			continue
		}
		if !v.Type().IsObjectType() || len(v.Type().AttributeTypes()) == 0 {
			break
		}
		var keys []string
		for _, key := range slices.Sorted(maps.Keys(v.Type().AttributeTypes())) {
			keys = append(keys, strconv.Quote(key))
		}
		return " It has " + strings.Join(sanitize.Abbreviate(keys, 12), ", ") + "."
	}
	return ""
}
