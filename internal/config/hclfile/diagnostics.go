package hclfile

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"
)

// Headline is the short summary of a diagnostic. Errors about untrusted text show only the headline, so it must never
// contain any input. Convert only constants and names from the schema to a Headline.
type Headline string

// Errorf records an error at rng, and reading continues. detail is a format that says what was expected and what to do.
func (r *Reader) Errorf(rng hcl.Range, summary Headline, detail string, args ...any) {
	r.Report(rng, string(summary), summary, detail, args...)
}

// Report is like [Reader.Errorf] with two summaries: summary for the operator's own file, and told for untrusted text.
func (r *Reader) Report(rng hcl.Range, summary string, told Headline, detail string, args ...any) {
	r.diags = append(r.diags, &hcl.Diagnostic{
		Severity: hcl.DiagError,
		Summary:  summary,
		Detail:   fmt.Sprintf(detail, args...),
		Subject:  &rng,
		Extra:    told,
	})
}

// ErrorAbout is like [Reader.Errorf], but appends the quoted name to the summary. name may come from the input.
func (r *Reader) ErrorAbout(rng hcl.Range, summary Headline, name, detail string, args ...any) {
	r.Report(rng, fmt.Sprintf("%s %q", summary, name), summary, detail, args...)
}

// Diagnostics returns the recorded diagnostics in source order, without duplicates. Duplicates arise because a block with
// for_each is evaluated once for each instance.
func (r *Reader) Diagnostics() hcl.Diagnostics {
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

// Subject returns the source range that d is about, or the zero Range if it has none.
func Subject(d *hcl.Diagnostic) hcl.Range {
	if d.Subject == nil {
		return hcl.Range{}
	}
	return *d.Subject
}

// Err returns the recorded diagnostics as one error, or nil if none of them is an error.
func (r *Reader) Err() error {
	if diags := r.Diagnostics(); diags.HasErrors() {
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

// SettingAt returns the name of the attribute or block at a position, as a suffix for an error message: ", address in
// node", ", node" or "". It uses only names from the schema.
func (r *Reader) SettingAt(at hcl.Pos) string { return setting(r.body, r.schema, at) }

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
