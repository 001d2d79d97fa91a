package ui

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/ui/look"
)

// mostConsequences is how many a finding shows as text. JSON has all.
const mostConsequences = 6

// stillSettling is the title of the failures that are too new to count.
const stillSettling = "Still settling: these may pass by themselves"

// Diagnosis prints the findings of slipway doctor, with their evidence and remedies, or d as JSON.
func (o *Output) Diagnosis(d *status.Diagnosis) error {
	d = o.diagnosis(d)
	return o.Value(d, func(w io.Writer) error {
		s := statusText{o.out}
		fmt.Fprintf(w, "%s  %s  %s\n", s.Bold.Render(look.Clean(d.Subject)), health(s.Look, d.Health, string(d.Health)), s.Dim.Render(look.Plural(len(d.Findings), "finding")))
		_, err := io.WriteString(w, s.steps(d.Path)+s.findings(d)+zoneLosses(s.Look, d.Zones))
		return err
	})
}

// diagnosis returns d as it is printed.
func (o *Output) diagnosis(d *status.Diagnosis) *status.Diagnosis {
	out := *d
	out.Findings, out.Unchecked = slices.Clone(d.Findings), o.texts(d.Unchecked)
	for i := range out.Findings {
		f := &out.Findings[i]
		f.What, f.Evidence, f.Consequences = o.hide(f.What), o.hideAll(f.Evidence), o.hideAll(f.Consequences)
		f.Remedy, f.Actions = o.Call.Parse(f.Remedy)
	}
	out.Path = slices.Clone(d.Path)
	for i, step := range out.Path {
		out.Path[i].Failed = o.hide(step.Failed)
	}
	return &out
}

func (o *Output) hideAll(lines []string) (hidden []string) {
	for _, line := range lines {
		hidden = append(hidden, o.hide(line))
	}
	return hidden
}

func (s statusText) steps(path []status.Step) (text string) {
	for i, step := range path {
		if i == 0 {
			text = "\n"
		}
		if step.Failed == "" {
			text += s.hanging("  "+s.Good.Render(s.OK)+" ", step.Name)
		} else {
			text += s.hanging("  "+s.Bad.Render(s.Fail)+" ", step.Name+": no")
		}
	}
	return text
}

func (s statusText) findings(d *status.Diagnosis) string {
	var b strings.Builder
	section := func(label string, lines ...string) {
		for _, line := range lines {
			b.WriteString(s.hanging("  "+s.Dim.Render(s.Pad(label, 10)), line))
			label = ""
		}
	}
	for _, f := range d.Findings {
		sign := s.Bad.Render(s.Fail)
		if f.Warning {
			sign = s.Warn.Render(s.Alert)
		}
		nodes := strings.Join(sanitize.Abbreviate(f.Nodes, 5), ", ")
		b.WriteString("\n" + s.hanging(sign+" ", s.Bold.Render(strings.TrimPrefix(nodes+": "+f.What, ": "))))
		section("evidence", f.Evidence...)
		section("effects", sanitize.Abbreviate(f.Consequences, mostConsequences)...)
		if f.Remedy != "" {
			b.WriteString(s.remedy(f.Remedy))
		}
	}
	return b.String() + s.footnotes(stillSettling, d.Settling) + s.footnotes("Not checked", d.Unchecked)
}

// remedy returns the lines of a remedy. If it is too long for the terminal, what follows its last colon gets a line of its own.
// That part is never wrapped, because a part of a pasted command could do more than the whole.
func (s statusText) remedy(text string) string {
	label := "  " + s.Dim.Render(s.Pad("remedy", 10))
	indent := strings.Repeat(" ", ansi.StringWidth(label))
	width, _ := s.Size()
	if i := strings.LastIndex(text, ": "); i >= 0 && s.Terminal != nil && ansi.StringWidth(indent+text) >= width {
		return s.hanging(label, s.Accent.Render(text[:i+1])) + indent + s.Accent.Render(text[i+2:]) + "\n"
	}
	return label + s.Accent.Render(text) + "\n"
}

// footnotes returns the first lines as a list under a title, or "" if there are none.
func (s statusText) footnotes(title string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	text := "\n" + s.Dim.Render(title) + "\n"
	for _, line := range sanitize.Abbreviate(lines, 10) {
		text += s.hanging("  "+s.Dot+" ", line)
	}
	return text
}

// hanging wraps text on a terminal, and indents it by the width of what stands before it.
func (s statusText) hanging(before, text string) string {
	indent := ansi.StringWidth(before)
	if width, _ := s.Size(); s.Terminal != nil {
		text = look.Wrap(text, max(20, width-1-indent))
	}
	return before + strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", indent)) + "\n"
}
