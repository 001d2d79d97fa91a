package hclfile

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/agext/levenshtein"
	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/zclconf/go-cty/cty"

	"github.com/slipway/slipway/internal/base/sanitize"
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

// About calls read, which reads one instance of a block with for_each. Its diagnostics get the name that it returns.
func (r *Reader) About(read func() (name string)) {
	r.progress.allowed.Add(int64(instanceTime))
	before := len(r.diags)
	name := read()
	for _, d := range r.diags[before:] {
		r.subjects[d] = name
	}
}

// mostDiagnostics is how many are shown of an operator's file. Showing one takes as long as reading the file.
const mostDiagnostics = 100

// Diagnostics returns the recorded diagnostics in source order. Equal ones of several instances become one.
func (r *Reader) Diagnostics() hcl.Diagnostics {
	diags := slices.Clone(r.diags)
	if e := r.budget.excess; e != nil { // the others may only follow from it
		diags = hcl.Diagnostics{{Severity: hcl.DiagError, Summary: string(e.headline), Detail: e.detail, Subject: r.budget.at}}
	}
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
	var merged hcl.Diagnostics
	for len(diags) > 0 {
		first := *diags[0]
		if len(merged) == mostDiagnostics && !r.IsData() {
			first.Summary, first.Detail = "Too many errors", "The errors from here on are not shown. Correct those above first."
			return append(merged, &first)
		}
		var names []string
		for len(diags) > 0 && Subject(diags[0]) == Subject(&first) && diags[0].Summary == first.Summary && diags[0].Detail == first.Detail {
			if name := r.subjects[diags[0]]; name != "" && !slices.Contains(names, name) {
				names = append(names, name)
			}
			diags = diags[1:]
		}
		if len(names) > 0 {
			first.Summary += " (" + strings.Join(sanitize.Abbreviate(names, 3), ", ") + ")"
		}
		if r.isConcealed(&first) {
			withhold(&first)
		}
		first.Detail += r.provenance.sentence(Subject(&first))
		merged = append(merged, &first)
	}
	return merged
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

// hugeNumber finds a literal that is not [inRange].
func hugeNumber(body *hclsyntax.Body) *hclsyntax.LiteralValueExpr {
	var found *hclsyntax.LiteralValueExpr
	// The visitor never returns diagnostics.
	_ = hclsyntax.VisitAll(body, func(n hclsyntax.Node) hcl.Diagnostics {
		lit, ok := n.(*hclsyntax.LiteralValueExpr)
		if !ok || found != nil || lit.Val.IsNull() || lit.Val.Type() != cty.Number {
			return nil
		}
		if !inRange(lit.Val) {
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

// syntaxErrors makes the parser's errors about a file ones that say what to do. The parser stumbles several times over
// one mistake: of each line only the first error is kept.
func syntaxErrors(src []byte, path string, diags hcl.Diagnostics) hcl.Diagnostics {
	if language := otherLanguage(src); language != "" {
		return hcl.Diagnostics{{
			Severity: hcl.DiagError, Summary: "Not HCL",
			Detail:  fmt.Sprintf("This looks like %s, and a cluster file is HCL. Write blocks such as cluster \"prod\" { … }, with settings such as `kubernetes = \"…\"`. `slipway new` writes a first file.", language),
			Subject: &hcl.Range{Filename: path, Start: hcl.InitialPos, End: hcl.InitialPos},
		}}
	}
	var out hcl.Diagnostics
	line := 0
	for _, d := range diags {
		at := Subject(d)
		endless := strings.HasPrefix(d.Detail, "Quoted strings may not be split over multiple lines")
		if at.Start.Line != line {
			line = at.Start.Line
			told := *d
			switch {
			case d.Summary == "Invalid number literal":
				told.Summary, told.Detail = "Text without quotes", fmt.Sprintf("A text needs quotes: %q", at.SliceBytes(src))
			case strings.Contains(d.Detail, "use the equals sign"):
				told.Summary, told.Detail = "Setting without an equals sign", fmt.Sprintf("Write: %s = …", at.SliceBytes(src))
			case d.Summary == "Unclosed configuration block":
				told.Summary, told.Detail = "Block without an end", "No closing brace, }, is left for this block. If it seems to have one, a block inside of it lacks its own."
			case endless:
				told.Summary, told.Detail = "Text without an end", "A text begins and ends on one line, each with a quote. This line has an odd number of quotes."
			}
			out = append(out, &told)
		}
		if endless { // from here on the parser takes text for settings, and settings for text
			break
		}
	}
	return out
}

// otherLanguage tells what a file is in that was written for another tool, by how it begins.
func otherLanguage(src []byte) string {
	for line := range bytes.Lines(src) {
		switch line = bytes.TrimSpace(line); {
		case len(line) == 0 || line[0] == '#':
		case line[0] == '{' || line[0] == '[':
			return "JSON"
		case regexp.MustCompile(`^(---|[A-Za-z_][A-Za-z0-9_-]*:(\s.*)?)$`).Match(line):
			return "YAML"
		default:
			return ""
		}
	}
	return ""
}

// Suggest returns ` Did you mean "x"?`, with a leading space, where x is the [Closest] known name. It returns "" if no
// name is close.
func Suggest(given string, known []string) string {
	if best := Closest(given, known); best != "" {
		return fmt.Sprintf(" Did you mean %q?", best)
	}
	return ""
}

// Closest returns the name in known that given most likely misspells, or "" if none is within two edits.
func Closest(given string, known []string) string {
	best, least := "", 3 // HCL's own threshold: two edits away at most
	for _, k := range known {
		if strings.EqualFold(k, given) || strings.ReplaceAll(given, "-", "_") == strings.ReplaceAll(k, "-", "_") {
			return k
		}
		if d := levenshtein.Distance(given, k, nil); d < least && d < len(k) {
			best, least = k, d
		}
	}
	return best
}

// AnyOf quotes names and joins them for a message: `"a"`, `"a" or "b"`, `"a", "b" or "c"`.
func AnyOf(names []string) string {
	quoted := make([]string, len(names))
	for i, n := range names {
		if quoted[i] = n; n != "true" && n != "false" {
			quoted[i] = fmt.Sprintf("%q", n)
		}
	}
	if len(quoted) < 2 {
		return strings.Join(quoted, "")
	}
	last := len(quoted) - 1
	return strings.Join(quoted[:last], ", ") + " or " + quoted[last]
}
