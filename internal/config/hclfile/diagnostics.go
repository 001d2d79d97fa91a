package hclfile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// Headline says in a few words what is wrong. It is all that errors about a text of others tell, so nothing of a text may get into it:
// constants become headlines by themselves, and only what is in the program's own tables may be converted.
type Headline string

// Errorf reports one error at rng. The detail says what was expected and what to do.
func (r *Reader) Errorf(rng hcl.Range, summary Headline, detail string, args ...any) {
	r.Report(rng, string(summary), summary, detail, args...)
}

// Report is Errorf where errors about a text of others say something else than the summary: told.
func (r *Reader) Report(rng hcl.Range, summary string, told Headline, detail string, args ...any) {
	r.diags = append(r.diags, &hcl.Diagnostic{
		Severity: hcl.DiagError,
		Summary:  summary,
		Detail:   fmt.Sprintf(detail, args...),
		Subject:  &rng,
		Extra:    told,
	})
}

// ErrorAbout is Errorf with a name from the text behind the headline.
func (r *Reader) ErrorAbout(rng hcl.Range, summary Headline, name, detail string, args ...any) {
	r.Report(rng, fmt.Sprintf("%s %q", summary, name), summary, detail, args...)
}

// Sorted gives what was reported in the order of the files, each thing once: the attributes of a node
// with for_each are evaluated once per instance, and may well fail the same way each time.
func (r *Reader) Sorted() hcl.Diagnostics {
	diags := slices.Clone(r.diags)
	slices.SortStableFunc(diags, func(a, b *hcl.Diagnostic) int {
		ra, rb := Subject(a), Subject(b)
		return cmp.Or(
			cmp.Compare(r.files.order[ra.Filename], r.files.order[rb.Filename]),
			cmp.Compare(ra.Start.Byte, rb.Start.Byte),
			cmp.Compare(ra.End.Byte, rb.End.Byte),
			cmp.Compare(a.Summary, b.Summary),
			cmp.Compare(a.Detail, b.Detail),
		)
	})
	return slices.CompactFunc(diags, func(a, b *hcl.Diagnostic) bool {
		return Subject(a) == Subject(b) && a.Summary == b.Summary && a.Detail == b.Detail
	})
}

// Subject is what a diagnostic is about.
func Subject(d *hcl.Diagnostic) hcl.Range {
	if d.Subject == nil {
		return hcl.Range{}
	}
	return *d.Subject
}

// Err is an *Error with what was reported, or nil.
func (r *Reader) Err() error {
	if diags := r.Sorted(); diags.HasErrors() {
		return NewError(diags, r.files.byName)
	}
	return nil
}

// hugeNumber finds a literal like 1e99999999, which is short to write and a hundred megabytes long
// once something turns it into text.
func hugeNumber(body *hclsyntax.Body) *hclsyntax.LiteralValueExpr {
	var found *hclsyntax.LiteralValueExpr
	// The visitor never returns diagnostics.
	_ = hclsyntax.VisitAll(body, func(n hclsyntax.Node) hcl.Diagnostics {
		lit, ok := n.(*hclsyntax.LiteralValueExpr)
		if !ok || found != nil || lit.Val.IsNull() || lit.Val.Type() != cty.Number {
			return nil
		}
		if exp := lit.Val.AsBigFloat().MantExp(nil); exp > 1024 || exp < -1024 {
			found = lit
		}
		return nil
	})
	return found
}

// Setting names what stands at a place of the file, in words of the schema: ", address in node", ", node", or "".
func (r *Reader) Setting(at hcl.Pos) string { return setting(r.body, r.schema, at) }

func setting(body *hclsyntax.Body, t *BlockType, at hcl.Pos) string {
	if body == nil {
		return ""
	}
	for _, a := range t.Attrs {
		if found := body.Attributes[a.Name]; found != nil && found.SrcRange.ContainsPos(at) {
			return ", " + a.Name + " in " + t.Name
		}
	}
	for _, b := range body.Blocks {
		if known := t.Block(b.Type); known != nil && b.Range().ContainsPos(at) {
			if inner := setting(b.Body, known, at); inner != "" {
				return inner
			}
			return ", " + known.Name
		}
	}
	return ""
}
